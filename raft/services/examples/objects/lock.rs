//! A lock with a queue, and a leader election on top of it.
//!
//! Each contender puts a key below the lock's name, with its lease. The one whose key is the oldest
//! holds the lock. Each other one watches only the key before its own, so a release wakes one
//! contender.

use squall_services::objects::{
    Condition, Error, Keys, Lease, Op, Relation, Revision, Store, Target, Txn,
};

/// A lock that is held until its lease ends.
pub struct Held {
    key: String,
    /// It rises with each holder, so other systems can refuse a former one.
    pub token: Revision,
}

impl Held {
    /// A transaction that succeeds only while this lock is held.
    pub fn txn(&self) -> Txn {
        Txn::new().when(Condition::new(&self.key, Relation::Equal, Target::Created(self.token)))
    }
}

/// Waits for a lock. The caller keeps the lease alive meanwhile, and revokes it to release the
/// lock.
pub async fn lock(store: &Store, name: &str, lease: Lease, value: &str) -> Result<Held, Error> {
    let key = format!("{name}/{}", lease.id());
    let token =
        store.txn(Txn::new().then(Op::put_with_lease(&key, value, lease.id()))).await?.revision;
    loop {
        let queue = store.range(Keys::prefix(format!("{name}/"))).await?;
        if queue.items.iter().all(|item| item.key != key) {
            return Err(Error::NoLease(lease.id()));
        }
        let Some(before) =
            queue.items.iter().filter(|item| item.created < token).max_by_key(|item| item.created)
        else {
            return Ok(Held { key, token });
        };
        match store.watch(&before.key, queue.revision.next()).next().await {
            Ok(_) | Err(Error::Compacted { .. }) => {}
            Err(other) => return Err(other),
        }
    }
}

/// Waits until this candidate leads. A leader is the holder of a lock, whose name the others can
/// read.
pub async fn campaign(
    store: &Store,
    election: &str,
    lease: Lease,
    candidate: &str,
) -> Result<Held, Error> {
    lock(store, election, lease, candidate).await
}

/// The name of the candidate that leads.
pub async fn leader(store: &Store, election: &str) -> Result<Option<String>, Error> {
    let queue = store.range(Keys::prefix(format!("{election}/"))).await?;
    Ok(queue
        .items
        .iter()
        .min_by_key(|item| item.created)
        .map(|item| String::from_utf8_lossy(&item.value).into_owned()))
}
