//! Detects that the server at the other end of a client's connection has gone.
//!
//! A stream does not show that the other side is gone: its process may be stopped, or its cable
//! pulled. So the client pings, and the server answers. Servers of release 0.1.0 do not answer
//! pings, and their handshake does not announce answers. They are pinged only to keep the
//! connection open, and may be silent for as long as they like.
//!
//! Not here: clocks and streams ([`super`]).

/// The least number of pings before a silent server is given up.
const PINGS_MIN: u64 = 3;

/// The action at a beat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server) enum Beat {
    Nothing,
    Ping,
    /// The server has gone.
    Over,
}

/// The state of one connection's server. Each beat adds the news since the previous one.
#[derive(Debug)]
pub(in crate::server) struct Pulse {
    keepalive_ns: u64,
    silence_ns: u64,
    /// Time since the last ping.
    quiet_ns: u64,
    /// Time since the first ping that the server has not answered, if there is one.
    silent_ns: Option<u64>,
}

impl Pulse {
    /// Something is sent every `keepalive_ns`. A server that answers pings is given up when a ping
    /// has had no answer for `silence_ns`.
    pub(in crate::server) const fn new(keepalive_ns: u64, silence_ns: u64) -> Self {
        Self { keepalive_ns, silence_ns, quiet_ns: 0, silent_ns: None }
    }

    /// The time from one beat to the next.
    pub(in crate::server) fn pause_ns(&self, answers: bool) -> u64 {
        let check_ns = self.silence_ns / PINGS_MIN;
        if answers { self.keepalive_ns.min(check_ns) } else { self.keepalive_ns }.max(1)
    }

    /// Handles a beat. `answers`: the server answers pings at all. `heard`: something has arrived
    /// since the last beat. `owes`: a request has no answer yet.
    pub(super) fn beat(&mut self, answers: bool, heard: bool, owes: bool) -> Beat {
        let pause_ns = self.pause_ns(answers);
        self.quiet_ns = self.quiet_ns.saturating_add(pause_ns);
        self.silent_ns = self
            .silent_ns
            .filter(|_| answers && !heard)
            .map(|silent_ns| silent_ns.saturating_add(pause_ns));
        if self.silent_ns.is_some_and(|silent_ns| silent_ns >= self.silence_ns) {
            return Beat::Over;
        }
        let doubted = answers && !heard && (owes || self.silent_ns.is_some());
        if !doubted && self.quiet_ns.saturating_add(pause_ns) <= self.keepalive_ns {
            return Beat::Nothing;
        }
        self.quiet_ns = 0;
        self.silent_ns.get_or_insert(0);
        Beat::Ping
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEEPALIVE: u64 = 100;
    const SILENCE: u64 = 30;

    /// The times of the pings, and the time at which the server is given up, within 1,000 units of
    /// time.
    fn live(answers: bool, owes: bool, heard: impl Fn(u64) -> bool) -> (Vec<u64>, Option<u64>) {
        let mut pulse = Pulse::new(KEEPALIVE, SILENCE);
        let (mut now, mut pings) = (0, Vec::new());
        while now < 1_000 {
            now += pulse.pause_ns(answers);
            match pulse.beat(answers, heard(now), owes) {
                Beat::Nothing => {}
                Beat::Ping => pings.push(now),
                Beat::Over => return (pings, Some(now)),
            }
        }
        (pings, None)
    }

    #[test]
    fn a_server_that_owes_an_answer_and_says_nothing_is_given_up() {
        assert_eq!(live(true, true, |_| false), (vec![10, 20, 30], Some(40)));
        // The server was there until then.
        assert_eq!(live(true, true, |now| now <= 500).1, Some(530));
    }

    #[test]
    fn a_quiet_connection_is_kept_and_its_end_is_noticed() {
        let all: Vec<u64> = (1..=10).map(|ping| 100 * ping).collect();
        assert_eq!(live(true, false, |_| true), (all.clone(), None));
        assert_eq!(live(true, false, |now| now <= 300), (vec![100, 200, 300, 310, 320], Some(330)));
        assert_eq!(live(false, false, |_| false), (all, None));
    }

    /// Frequent pings do not shorten the time until a server is given up.
    #[test]
    fn frequent_pings_ask_for_no_more_haste() {
        let mut pulse = Pulse::new(1, 30);
        let beats = (1..).find(|_| pulse.beat(true, false, true) == Beat::Over);
        assert_eq!((pulse.pause_ns(true), beats), (1, Some(31)));
    }

    #[test]
    fn a_server_that_never_answers_pings_may_think_for_ever() {
        assert_eq!(live(false, true, |_| false).1, None);
    }

    #[test]
    fn settings_without_a_meaning_do_no_harm() {
        for (keepalive_ns, silence_ns) in
            [(0, 0), (1, u64::MAX), (u64::MAX, 1), (u64::MAX, u64::MAX)]
        {
            for answers in [true, false] {
                let mut pulse = Pulse::new(keepalive_ns, silence_ns);
                assert!((0..10).all(|_| pulse.pause_ns(answers) > 0
                    && pulse.beat(answers, true, true) != Beat::Over));
            }
        }
    }
}
