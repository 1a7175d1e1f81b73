//! Client sessions: the commands that took effect, and their answers.
//!
//! Everything here is replicated state: it depends on the log alone, never on a clock.
//!
//! Cached answers are bounded in bytes. A dropped answer leaves a short *stand-in* with the same
//! digest. So dropping changes neither which commands take effect nor any digest, and members of a
//! release without the bound stay in agreement.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::log_time::LogTime;
use crate::config::Limits;
use crate::digest::Digest;
use crate::hash_encoding::Sink;
use crate::limit::{Bound, Limit};
use crate::types::{LogIndex, SessionId};

/// The maximum number of bytes of all answers that are longer than a stand-in. The newest answer
/// stays at any length.
const LONG_BYTES_MAX: usize = 32 << 20;

/// The beginning of a stand-in. A typed client reads it as an answer that is missing, should an
/// older member send it.
const GONE: &[u8; 32] = b"\x01its answer is no longer cached ";
const STAND_IN_BYTES: usize = 48;

/// All open sessions.
#[derive(Clone, Debug)]
pub struct Sessions {
    pub(super) open: BTreeMap<SessionId, Session>,
    sessions_max: usize,
    answers_max: usize,
    /// The bytes of all answers that are longer than a stand-in.
    long_bytes: usize,
    bound: Bound,
    /// The limit that began to bind, until it is taken.
    began: Option<Limit>,
    /// The number of expired sessions, until it is taken.
    expired: u64,
    pub(super) time: LogTime,
    /// Exclusive or of the digests of all sessions, answers and the time: kept up in constant time.
    pub(super) digest: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Session {
    pub(super) last_used: LogIndex,
    /// Commands below this sequence number are finished, and their answers are gone.
    first_outstanding: u64,
    /// The cached answers by ascending sequence number, which is nearly always their order of
    /// arrival.
    pub(super) answers: VecDeque<Cached>,
    /// Digest of `last_used` and `first_outstanding`.
    window: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Cached {
    sequence: u64,
    answer: Bytes,
    /// Digest of both fields above, kept so that it need not be computed again when the answer is
    /// removed.
    pub(super) digest: u64,
}

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The command took effect now, with this answer.
    New(Bytes),
    /// The command took effect before, or the client gave it up. It is not applied again.
    Repeated(Option<Bytes>),
    /// There is no such session.
    Expired,
}

impl Sessions {
    /// An empty table of sessions.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        Self {
            open: BTreeMap::new(),
            sessions_max: limits.sessions_max as usize,
            answers_max: limits.session_answers_max as usize,
            long_bytes: 0,
            bound: Bound::default(),
            began: None,
            expired: 0,
            time: LogTime::default(),
            digest: 0,
        }
    }

    /// Opens a session. At the limit, the least recently used one is closed.
    pub fn register(&mut self, id: SessionId) {
        if self.open.len() >= self.sessions_max
            && let Some(idle) = self
                .open
                .iter()
                .min_by_key(|(id, session)| (session.last_used, **id))
                .map(|(id, _)| *id)
        {
            self.note(Limit::Sessions);
            self.close(|id, _| id == idle);
        }

        let mut session = Session {
            last_used: LogIndex(id.0),
            first_outstanding: 1,
            answers: VecDeque::new(),
            window: 0,
        };
        self.digest ^= session.update_window(id);
        self.open.insert(id, session);
    }

    /// Advances the log's time at an entry. Closes the sessions that were not used for `expiry_ns`.
    pub fn pass(&mut self, index: LogIndex, passed_ns: u64, expiry_ns: u64) {
        self.digest ^= self.time.digest();
        let unused_since = self.time.pass(index, passed_ns, expiry_ns);
        self.digest ^= self.time.digest();
        if let Some(since) = unused_since {
            let before = self.open.len();
            self.close(|_, last_used| last_used <= since);
            self.expired += (before - self.open.len()) as u64;
        }
    }

    fn close(&mut self, ends: impl Fn(SessionId, LogIndex) -> bool) {
        for (_, session) in self.open.extract_if(.., |id, session| ends(*id, session.last_used)) {
            self.digest ^= session
                .answers
                .iter()
                .fold(session.window, |digests, cached| digests ^ cached.digest);
            self.long_bytes -= session.long_bytes();
        }
    }

    /// The number of sessions that have expired since the last call.
    pub const fn take_expired(&mut self) -> u64 {
        std::mem::replace(&mut self.expired, 0)
    }

    /// Returns whether no session is open.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The log's time as a part of a snapshot; `None` if it never advanced.
    pub(super) fn save_time(&self) -> Option<Vec<u8>> {
        (self.time != LogTime::default()).then(|| self.time.save())
    }

    /// Takes the log's time from a part that [`Self::save_time`] has made. Returns `None` if it is
    /// malformed.
    pub(super) fn restore_time(&mut self, part: &[u8]) -> Option<()> {
        self.time = LogTime::restore(part)?;
        self.digest ^= self.time.digest();
        Some(())
    }

    /// Carries a command out if it is new and caches its answer; forgets the answers that the
    /// client no longer needs.
    pub fn admit(
        &mut self,
        index: LogIndex,
        id: SessionId,
        sequence: u64,
        first_outstanding: u64,
        carry_out: impl FnOnce() -> Bytes,
    ) -> Admission {
        let Some(session) = self.open.get_mut(&id) else {
            return Admission::Expired;
        };
        session.last_used = index;
        self.digest ^= session.advance(first_outstanding.min(sequence), &mut self.long_bytes);
        self.digest ^= session.update_window(id);
        if sequence < session.first_outstanding {
            return Admission::Repeated(None);
        }
        let at = match session.position(sequence) {
            Ok(at) => return Admission::Repeated(session.answers[at].answer()),
            Err(at) => at,
        };

        let answer = carry_out();
        let digest = digest_of_answer(id, sequence, &answer);
        self.digest ^= digest;
        let cached = Cached { sequence, answer: answer.clone(), digest };
        self.long_bytes += cached.long_bytes();
        if at == session.answers.len() {
            session.answers.push_back(cached); // The common case, and cheaper than an insertion.
        } else {
            session.answers.insert(at, cached);
        }

        if session.answers.len() > self.answers_max {
            // The window moves. Commands that fall out of it are refused from now on, and never
            // applied again.
            let oldest = session.answers.front().map_or(0, |cached| cached.sequence);
            self.digest ^= session.advance(oldest + 1, &mut self.long_bytes);
            self.digest ^= session.update_window(id);
            self.note(Limit::SessionAnswers);
        }

        if self.long_bytes > LONG_BYTES_MAX {
            self.drop_answers((id, sequence));
        }
        Admission::New(answer)
    }

    /// Drops the answers of the least recently used sessions. It frees some more than needed, so
    /// that it runs seldom.
    #[cold]
    fn drop_answers(&mut self, newest: (SessionId, u64)) {
        let mut sessions = Vec::from_iter(&mut self.open);
        sessions.sort_by_key(|(_, session)| session.last_used);
        for (&id, session) in sessions {
            for cached in session
                .answers
                .iter_mut()
                .filter(|cached| cached.long_bytes() > 0 && (id, cached.sequence) != newest)
            {
                if self.long_bytes <= LONG_BYTES_MAX / 4 * 3 {
                    return;
                }
                self.long_bytes -= cached.long_bytes();
                cached.answer =
                    digest_before_answer(id, cached.sequence).stand_in(GONE, &cached.answer).into();
            }
        }
    }

    fn note(&mut self, limit: Limit) {
        if self.bound.note(limit) {
            self.began = Some(limit);
        }
    }

    /// Adds the sessions from `from` on to a snapshot, about `bytes_max` bytes of them. Returns the
    /// first one that is left.
    pub(super) fn save(
        &self,
        from: SessionId,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Option<SessionId> {
        for (id, session) in self.open.range(from..) {
            if out.len() >= bytes_max {
                return Some(*id);
            }
            let answers = session.answers.len() as u64;
            for number in [id.0, session.last_used.0, session.first_outstanding, answers] {
                out.extend_from_slice(&number.to_le_bytes());
            }
            for Cached { sequence, answer, .. } in &session.answers {
                out.extend_from_slice(&sequence.to_le_bytes());
                out.extend_from_slice(&(answer.len() as u64).to_le_bytes());
                out.extend_from_slice(answer);
            }
        }
        None
    }

    /// Adds the sessions of a part that [`Self::save`] has made. Returns `None` if it is malformed.
    pub(super) fn restore(&mut self, mut part: &[u8]) -> Option<()> {
        while !part.is_empty() {
            let [id, last_used, first_outstanding, answers] = take_numbers(&mut part)?;
            let id = SessionId(id);
            let mut session = Session {
                last_used: LogIndex(last_used),
                first_outstanding,
                answers: VecDeque::new(),
                window: 0,
            };

            for _ in 0..answers {
                let [sequence, length] = take_numbers(&mut part)?;
                let (answer, rest) = part.split_at_checked(usize::try_from(length).ok()?)?;
                part = rest;
                let answer = Bytes::copy_from_slice(answer);
                let digest = digest_of_answer(id, sequence, &answer);
                self.digest ^= digest;
                session.answers.push_back(Cached { sequence, answer, digest });
            }

            self.digest ^= session.update_window(id);
            self.long_bytes += session.long_bytes();
            self.open.insert(id, session);
        }
        Some(())
    }

    /// The number of times that each limit was hit since the start. It is not part of the
    /// replicated state.
    #[must_use]
    pub const fn bound(&self) -> &Bound {
        &self.bound
    }

    /// The limit that has begun to bind since the last call, if any. A full table stays full, so it
    /// is reported once.
    pub const fn take_began(&mut self) -> Option<Limit> {
        self.began.take()
    }

    /// Digest of all sessions and cached answers.
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.digest
    }

    /// Checks the limits, and compares the digest with what it covers. Its cost grows with each
    /// answer.
    pub(super) fn audit(&self) -> Result<(), String> {
        let answers = self.open.values().map(|session| session.answers.len()).max().unwrap_or(0);
        if self.open.len() > self.sessions_max || answers > self.answers_max {
            let (sessions, limits) = (self.open.len(), (self.sessions_max, self.answers_max));
            return Err(format!(
                "found {sessions} sessions with up to {answers} answers, expected at most \
                 {limits:?}"
            ));
        }

        let long_bytes: usize = self.open.values().map(Session::long_bytes).sum();
        if long_bytes != self.long_bytes {
            return Err(format!(
                "found a count of {} bytes of long answers, expected {long_bytes}",
                self.long_bytes
            ));
        }

        for (id, session) in &self.open {
            let numbers = session.answers.iter().map(|cached| cached.sequence);
            if !std::iter::once(session.first_outstanding).chain(numbers).is_sorted() {
                return Err(format!(
                    "found answers of session {id} that are out of order, or no longer needed"
                ));
            }
        }

        let digests = self.open.iter().flat_map(|(id, session)| {
            let answers = session
                .answers
                .iter()
                .map(|cached| digest_of_answer(*id, cached.sequence, &cached.answer));
            answers.chain([session.digest_of_window(*id)])
        });

        let digest = digests.fold(self.time.digest(), |all, digest| all ^ digest);
        if digest == self.digest {
            Ok(())
        } else {
            Err(format!(
                "found the digest {:016x} of the sessions, expected {digest:016x}",
                self.digest
            ))
        }
    }
}

impl Cached {
    /// The answer, unless it was dropped.
    fn answer(&self) -> Option<Bytes> {
        (self.answer.len() != STAND_IN_BYTES || !self.answer.starts_with(GONE))
            .then(|| self.answer.clone())
    }

    #[inline]
    const fn long_bytes(&self) -> usize {
        if self.answer.len() > STAND_IN_BYTES { self.answer.len() } else { 0 }
    }
}

impl Session {
    fn long_bytes(&self) -> usize {
        self.answers.iter().map(Cached::long_bytes).sum()
    }

    /// Forgets answers below `first_outstanding`, and returns the digest to remove.
    fn advance(&mut self, first_outstanding: u64, long_bytes: &mut usize) -> u64 {
        let mut gone = 0;
        self.first_outstanding = self.first_outstanding.max(first_outstanding);
        while let Some(oldest) =
            self.answers.pop_front_if(|oldest| oldest.sequence < self.first_outstanding)
        {
            gone ^= oldest.digest;
            *long_bytes -= oldest.long_bytes();
        }
        gone
    }

    /// The position of an answer, or the place to insert it.
    #[inline]
    fn position(&self, sequence: u64) -> Result<usize, usize> {
        match self.answers.back() {
            Some(last) if sequence <= last.sequence => {
                self.answers.binary_search_by_key(&sequence, |cached| cached.sequence)
            }
            _ => Err(self.answers.len()),
        }
    }

    /// Updates the digest of the window, and returns the change to the digest of all sessions.
    fn update_window(&mut self, id: SessionId) -> u64 {
        let window = self.digest_of_window(id);
        std::mem::replace(&mut self.window, window) ^ window
    }

    fn digest_of_window(&self, id: SessionId) -> u64 {
        let mut digest = Digest::new(id.0);
        digest.u64(self.last_used.0);
        digest.u64(self.first_outstanding);
        digest.value()
    }
}

pub(super) fn take_numbers<const N: usize>(part: &mut &[u8]) -> Option<[u64; N]> {
    let mut numbers = [0; N];
    for number in &mut numbers {
        let (first, rest) = part.split_first_chunk()?;
        (*number, *part) = (u64::from_le_bytes(*first), rest);
    }
    Some(numbers)
}

fn digest_before_answer(id: SessionId, sequence: u64) -> Digest {
    let mut digest = Digest::new(!id.0);
    digest.u64(sequence);
    digest
}

fn digest_of_answer(id: SessionId, sequence: u64, answer: &Bytes) -> u64 {
    let mut digest = digest_before_answer(id, sequence);
    digest.bytes(answer);
    digest.value()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: SessionId = SessionId(1);

    fn sessions(limits: Limits) -> Sessions {
        let mut sessions = Sessions::new(&limits);
        sessions.register(ME);
        sessions
    }

    fn answer(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    fn new(text: &'static str) -> Admission {
        Admission::New(answer(text))
    }

    fn admit(
        sessions: &mut Sessions,
        index: u64,
        id: SessionId,
        of_client: (u64, u64),
        text: &'static str,
    ) -> Admission {
        let (sequence, first_outstanding) = of_client;
        sessions.admit(LogIndex(index), id, sequence, first_outstanding, || answer(text))
    }

    #[test]
    fn a_repetition_gets_the_first_answer_until_the_client_has_it() {
        let mut sessions = sessions(Limits::default());
        assert_eq!(admit(&mut sessions, 2, ME, (1, 1), "one"), new("one"));
        assert_eq!(
            admit(&mut sessions, 3, ME, (1, 1), "again"),
            Admission::Repeated(Some(answer("one")))
        );
        assert_eq!(admit(&mut sessions, 4, ME, (2, 2), "two"), new("two"));
        assert_eq!(admit(&mut sessions, 5, ME, (1, 1), "again"), Admission::Repeated(None));
    }

    #[test]
    fn a_command_that_was_given_up_never_takes_effect_late() {
        let mut sessions = sessions(Limits::default());
        assert_eq!(admit(&mut sessions, 2, ME, (5, 5), "five"), new("five"));
        assert_eq!(admit(&mut sessions, 3, ME, (4, 1), "four"), Admission::Repeated(None));
    }

    #[test]
    fn the_least_recently_used_session_gives_way() {
        let mut sessions = sessions(Limits { sessions_max: 2, ..Limits::default() });
        sessions.register(SessionId(2));
        assert_eq!(admit(&mut sessions, 3, ME, (1, 1), "one"), new("one"));
        sessions.register(SessionId(4));
        assert_eq!(admit(&mut sessions, 5, SessionId(2), (1, 1), "late"), Admission::Expired);
        assert_eq!(admit(&mut sessions, 6, ME, (2, 1), "two"), new("two"));
    }

    #[test]
    fn the_answer_cache_is_bounded_and_what_falls_out_is_not_applied_again() {
        let mut sessions = sessions(Limits { session_answers_max: 2, ..Limits::default() });
        for sequence in 1..=3 {
            assert_eq!(admit(&mut sessions, 1 + sequence, ME, (sequence, 1), "x"), new("x"));
        }
        assert_eq!(admit(&mut sessions, 9, ME, (1, 1), "again"), Admission::Repeated(None));
        assert_eq!(
            admit(&mut sessions, 9, ME, (3, 1), "again"),
            Admission::Repeated(Some(answer("x")))
        );
    }

    #[test]
    fn answers_are_bounded_in_bytes_alike_with_and_without_a_snapshot() {
        let saved = |sessions: &Sessions| {
            let mut bytes = Vec::new();
            sessions.save(SessionId(0), usize::MAX, &mut bytes);
            bytes
        };
        let (long, mut members) =
            (Bytes::from(vec![7; 5 << 20]), [(); 2].map(|()| Sessions::new(&Limits::default())));
        for client in (1..24).step_by(2) {
            for sessions in &mut members {
                sessions.register(SessionId(client));
                sessions.admit(LogIndex(client + 1), SessionId(client), 2, 1, || long.clone());
            }
            if client == 15 {
                members[1] = Sessions::new(&Limits::default());
                members[1].restore(&saved(&members[0])).expect("intact");
            }
        }

        assert!(
            saved(&members[0]) == saved(&members[1]) && saved(&members[0]).len() < LONG_BYTES_MAX
        );
        assert_eq!(members[0].digest(), members[1].digest());

        for sessions in &mut members {
            assert_eq!(admit(sessions, 30, ME, (2, 1), "again"), Admission::Repeated(None));
            assert_eq!(admit(sessions, 31, ME, (1, 1), "overtaken"), new("overtaken"));
            assert!(
                admit(sessions, 32, SessionId(23), (2, 1), "again")
                    == Admission::Repeated(Some(long.clone()))
            );
            assert_eq!(sessions.audit(), Ok(()));
        }
    }

    /// The incremental digest equals the digest of a table rebuilt from scratch.
    #[test]
    fn the_digest_depends_on_the_state_alone() {
        let mut long = sessions(Limits { sessions_max: 1, ..Limits::default() });
        for sequence in 1..=20 {
            admit(&mut long, 1 + sequence, ME, (sequence, sequence), "y");
        }
        long.register(SessionId(30));
        let mut fresh = Sessions::new(&Limits::default());
        fresh.register(SessionId(30));
        assert_eq!(long.digest(), fresh.digest());
        admit(&mut fresh, 31, SessionId(30), (1, 1), "y");
        assert_ne!(long.digest(), fresh.digest());
    }
}
