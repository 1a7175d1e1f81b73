//! The two interfaces of a machine, as netlink and `ioctl` describe them.

use core::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc::*;

use super::calls::encoded;
use crate::kernel::pipes::{Message, SharedChannel};
use crate::kernel::{Answer, Kernel, Wait, decline, names, require};
use crate::tracer::field;

const PREFIX_BITS: u8 = 16;
const MASK: Ipv4Addr = Ipv4Addr::new(255, 255, 0, 0);
const MTU: u32 = 1_500;

struct Interface {
    index: u32,
    name: &'static str,
    address: Ipv4Addr,
    flags: u32,
    hardware: (u16, [u8; 6]),
}

fn ints(fields: &[u32]) -> Vec<u8> {
    fields.iter().flat_map(|field| field.to_le_bytes()).collect()
}

/// A `sockaddr_nl`.
pub(super) fn netlink_name(port: u64) -> Vec<u8> {
    ints(&[AF_NETLINK as u32, port as u32, 0])
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [&ints(&[(4 + value.len() as u32) | u32::from(kind) << 16]), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

fn socket_address(address: Ipv4Addr) -> Vec<u8> {
    encoded(AF_INET, SocketAddrV4::new(address, 0))
}

impl Interface {
    fn label(&self) -> Vec<u8> {
        [self.name.as_bytes(), &[0]].concat()
    }

    fn link_message(&self) -> (u16, Vec<u8>) {
        let head = ints(&[u32::from(self.hardware.0) << 16, self.index, self.flags, 0]);
        let (name, mtu) =
            (attribute(IFLA_IFNAME, &self.label()), attribute(IFLA_MTU, &ints(&[MTU])));
        (RTM_NEWLINK, [head, name, mtu, attribute(IFLA_ADDRESS, &self.hardware.1)].concat())
    }

    fn address_message(&self) -> (u16, Vec<u8>) {
        let head = ints(&[u32::from_le_bytes([AF_INET as u8, PREFIX_BITS, 0, 0]), self.index]);
        let addresses =
            [IFA_ADDRESS, IFA_LOCAL].map(|kind| attribute(kind, &self.address.octets()));
        (RTM_NEWADDR, [head, addresses.concat(), attribute(IFA_LABEL, &self.label())].concat())
    }

    /// An `ifreq` with a value.
    fn request_with(&self, value: &[u8]) -> Vec<u8> {
        let mut bytes = [format!("{:\0<IFNAMSIZ$}", self.name).as_bytes(), value].concat();
        bytes.resize(size_of::<ifreq>(), 0);
        bytes
    }
}

impl Kernel {
    fn interfaces(&self) -> [Interface; 2] {
        let (address, up) = (self.network.address, (IFF_UP | IFF_RUNNING) as u32);
        let [a, b, c, d] = address.octets();
        [
            Interface {
                index: 1,
                name: "lo",
                address: Ipv4Addr::LOCALHOST,
                flags: up | IFF_LOOPBACK as u32,
                hardware: (ARPHRD_LOOPBACK, [0; 6]),
            },
            Interface {
                index: 2,
                name: "eth0",
                address,
                flags: up,
                hardware: (ARPHRD_ETHER, [2, 0, a, b, c, d]),
            },
        ]
    }

    pub(in crate::kernel) fn answer_netlink(
        &mut self,
        request: &[u8],
        to: &SharedChannel,
    ) -> Answer {
        require(request.len() > size_of::<nlmsghdr>(), Errno::EINVAL)?;
        let messages = match field(request, 4, 2) as u16 {
            RTM_GETLINK => self.interfaces().map(|it| it.link_message()).into(),
            RTM_GETADDR if i32::from(request[16]) == AF_INET6 => Vec::new(),
            RTM_GETADDR => self.interfaces().map(|it| it.address_message()).into(),
            kind => {
                return decline(Errno::EOPNOTSUPP, format_args!("with the netlink request {kind}"));
            }
        };

        let mut bytes = Vec::new();
        for (kind, body) in messages.into_iter().chain([(NLMSG_DONE as u16, vec![0; 4])]) {
            let (len, kind) =
                (16 + body.len() as u32, u32::from(kind) | (NLM_F_MULTI as u32) << 16);
            bytes.extend(
                [ints(&[len, kind, field(request, 8, 4) as u32, self.pid as u32]), body].concat(),
            );
        }
        to.borrow_mut().push(Message {
            bytes: bytes.into(),
            from: netlink_name(0),
            rights: Vec::new(),
        });
        self.wake(Wait::Change);
        Ok(request.len() as u64)
    }

    pub(in crate::kernel) fn ask_interface(&self, request: u64, at: u64) -> Answer {
        if request == SIOCGIFCONF {
            let [room, to] = self.guest().read_words(at)?;
            let all = self.interfaces().map(|it| it.request_with(&socket_address(it.address)));
            let count = if to == 0 { all.len() } else { room as u32 as usize / size_of::<ifreq>() };
            let bytes = all[..count.min(all.len())].concat();
            return self.put(to, &bytes).and_then(|_| self.put(at, &ints(&[bytes.len() as u32])));
        }

        let asked = self.guest().read(at, 20)?;
        let is_meant = |it: &Interface| match request {
            SIOCGIFNAME => field(&asked, IFNAMSIZ, 4) == u64::from(it.index),
            _ => asked.starts_with(&it.label()),
        };
        let it = self.interfaces().into_iter().find(is_meant).ok_or(Errno::ENODEV)?;
        let value = match request {
            SIOCGIFNAME | SIOCGIFINDEX => ints(&[it.index]),
            SIOCGIFFLAGS => ints(&[it.flags]),
            SIOCGIFMTU => ints(&[MTU]),
            SIOCGIFADDR => socket_address(it.address),
            SIOCGIFNETMASK => socket_address(MASK),
            SIOCGIFHWADDR => [&it.hardware.0.to_le_bytes()[..], &it.hardware.1].concat(),
            _ => return decline(Errno::ENOTTY, names::request(request)),
        };
        self.put(at, &it.request_with(&value))
    }
}
