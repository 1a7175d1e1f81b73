//! The addresses at which a peer is dialled, in their order.
//!
//! The log, the settings and the last connection may each name another one. A wrong one must not
//! hide the right one, because the mistake would show only when the present connection ends. So all
//! are tried, and the handshake tells who is there.
//! Not here: the dialling ([`super::peer`]), and who is a peer ([`super::roster`]).

/// The addresses of one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::server) struct Addresses {
    /// The address that the peer or an operator has told. The log may not know it yet.
    pub(in crate::server) heard: Option<String>,
    in_log: Option<String>,
    in_settings: Option<String>,
    /// The address at which the peer was reached last. Before the first dial that succeeds, the
    /// first one in the log.
    last: Option<String>,
    is_member: bool,
}

impl Addresses {
    /// The addresses of a peer that counts as a member until the log is read.
    pub(in crate::server) const fn new(in_settings: Option<String>) -> Self {
        Self { heard: None, in_log: None, in_settings, last: None, is_member: true }
    }

    /// The address that the log names, or else the settings.
    pub(super) fn named(&self) -> Option<&str> {
        self.in_log.as_deref().or(self.in_settings.as_deref())
    }

    /// Takes over what the log says. Returns whether it names a new address in place of another
    /// one.
    pub(super) fn follow_log(&mut self, is_member: bool, address: Option<&str>) -> bool {
        let is_other =
            address.is_some() && self.named().is_some_and(|before| Some(before) != address);
        self.is_member = is_member;
        if self.in_log.as_deref() != address {
            let before = std::mem::replace(&mut self.in_log, address.map(str::to_owned));
            self.last = self.last.take().or(before);
        }
        is_other
    }

    /// Notes the address at which the peer has answered.
    pub(in crate::server) fn reached(&mut self, address: String) {
        self.last = Some(address);
    }

    /// The addresses to try. A node that is not a member has none, but it may still dial.
    pub(super) fn to_dial(&self) -> Vec<String> {
        let mut all: Vec<String> = Vec::new();
        for address in
            [self.heard.as_deref(), self.named(), self.last.as_deref(), self.in_settings.as_deref()]
                .into_iter()
                .flatten()
        {
            if self.is_member && !all.iter().any(|known| known == address) {
                all.push(address.to_owned());
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_address_comes_first_and_hides_no_other() {
        let mut addresses = Addresses::new(Some("set:1".into()));
        assert!(!addresses.follow_log(true, Some("set:1")));
        assert!(addresses.follow_log(true, Some("moved:1")));
        addresses.reached("moved:1".into());
        assert!(addresses.follow_log(true, Some("wrong:1")));
        assert_eq!(addresses.to_dial(), ["wrong:1", "moved:1", "set:1"]);
        assert!(!addresses.follow_log(true, None), "the changes were lost");
        assert_eq!(addresses.to_dial(), ["set:1", "moved:1"]);
    }

    #[test]
    fn only_a_member_is_dialled() {
        let mut addresses = Addresses::new(Some("set:1".into()));
        addresses.follow_log(false, None);
        assert!(addresses.to_dial().is_empty());
        addresses.follow_log(true, None);
        assert_eq!(addresses.to_dial(), ["set:1"]);
    }
}
