//! Three members with a handle and its defaults, each in a process of its own, and a client outside
//! of them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use serde::{Deserialize, Serialize};
use squall_raft::server::handle::{Builder, Replicated};
use squall_raft::server::network::{Standard, Tcp, Tls};
use squall_raft::{Applying, ClusterClient, Machine, Native};

use crate::{Processes, Result, start_members};

pub type Client = ClusterClient<Standard>;

#[derive(Default, Serialize, Deserialize)]
pub struct Map<const IS_QUICK: bool = false>(BTreeMap<u64, String>);

/// It has the same name and commands, so one client serves both.
pub type QuickMap = Map<true>;

impl<const IS_QUICK: bool> Machine for Map<IS_QUICK> {
    type Command = (u64, String);
    type Answer = ();
    const IS_QUICK: bool = IS_QUICK;

    fn apply(&mut self, (key, value): (u64, String), _: &Applying) {
        self.0.insert(key, value);
    }
}

/// The certificate that all sides share, if the cluster has TLS.
fn tls(place: &Path) -> Result<Option<Tls>> {
    let read = || {
        Tls::from_files(
            place.join("authority.pem"),
            place.join("member.pem"),
            place.join("member.key"),
        )
    };
    Ok(place.join("authority.pem").exists().then(read).transpose()?)
}

pub async fn serve<M: Replicated>(
    builder: Builder<M>,
    folder: &str,
    address: &str,
    list: &str,
) -> Result<()> {
    let mut builder = builder.listen(address).join(list);
    if let Some(tls) = tls(&Path::new(folder).with_file_name(""))? {
        builder = builder.tls(tls);
    }
    Err(builder.start().await?.ended().await.into())
}

/// `machine` is `map`, `quick-map`, `objects` or `commit-log`.
pub async fn start(place: &Path, machine: &str, has_tls: bool) -> Result<(Processes, Client)> {
    fs::create_dir_all(place)?;
    if has_tls {
        let (mut of_authority, mut of_member, key) =
            (CertificateParams::default(), CertificateParams::default(), KeyPair::generate()?);
        of_authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        of_member.subject_alt_names.push(SanType::URI("squall:member:bench".try_into()?));
        let authority = CertifiedIssuer::self_signed(of_authority, KeyPair::generate()?)?;
        fs::write(place.join("authority.pem"), authority.pem())?;
        fs::write(place.join("member.pem"), of_member.signed_by(&key, &authority)?.pem())?;
        fs::write(place.join("member.key"), key.serialize_pem())?;
    }

    let (processes, addresses) = start_members(place, machine)?;
    let native = Native::without_disk;
    let env = tls(place)?.map_or_else(
        || Standard::new(native(), Tcp::default()),
        |tls| Standard::new(native(), tls.over(Tcp::default())),
    );
    for _ in 0..300 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let Ok(client) = ClusterClient::connect(env.clone(), &addresses).await else { continue };
        if client
            .members()
            .await?
            .iter()
            .filter(|member| member.kind == squall_raft::status::Kind::Voter)
            .count()
            == 3
        {
            return Ok((processes, client));
        }
    }
    Err("found no three voters within 30 s".into())
}
