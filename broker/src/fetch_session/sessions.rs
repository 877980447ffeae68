//! Applies fetch sessions to requests: expands an incremental request, then filters its response.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::fetch::{FetchRequest, FetchResponse};

use super::session::{FINAL_EPOCH, FetchSession, INITIAL_EPOCH};
use super::slots::{SessionSlots, SlotLimits};

/// The session id that means "no session".
const NO_SESSION: i32 = 0;
/// Limit on the partitions of all sessions combined. Each takes about 250 bytes.
const MAX_PARTITIONS: usize = 200_000;

/// All sessions of a broker.
///
/// A request without a session takes no lock. Lock a session before the slots, never after.
#[derive(Debug)]
pub struct FetchSessions {
    slots: Mutex<SessionSlots<Arc<Mutex<FetchSession>>>>,
    /// The eviction count at the last call to `counts`.
    evictions_reported: AtomicU64,
}

/// The session context of a request, passed from `begin` to `finish`.
#[derive(Debug)]
pub enum Ticket {
    /// The request has no session, or closed one.
    Sessionless,
    /// The request opens a session with its partitions.
    Opens {
        /// Whether the request identifies topics by id.
        by_id: bool,
    },
    /// The request continues a session.
    Continues {
        /// The session's id.
        id: i32,
        /// The request's epoch.
        epoch: i32,
        /// The session.
        session: Arc<Mutex<FetchSession>>,
    },
}

/// Session cache metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionCounts {
    /// The number of sessions.
    pub sessions: usize,
    /// The number of partitions in all sessions.
    pub partitions: usize,
    /// Evictions since the previous call to `counts`.
    pub new_evictions: u64,
}

impl FetchSessions {
    /// Creates a cache of `max_sessions` (`max.incremental.fetch.session.cache.slots`). `seed` seeds the
    /// session ids.
    #[must_use]
    pub fn new(max_sessions: usize, seed: u64) -> Self {
        let limits = SlotLimits { sessions: max_sessions, partitions: MAX_PARTITIONS };
        Self { slots: Mutex::new(SessionSlots::new(limits, seed)), evictions_reported: AtomicU64::new(0) }
    }

    /// Looks up the request's session and expands `request` to all of its partitions. `by_id` is true if the
    /// request identifies topics by id.
    ///
    /// # Errors
    /// The code of the response: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH or
    /// FETCH_SESSION_TOPIC_ID_ERROR.
    pub fn begin(&self, now: Duration, request: &mut FetchRequest, by_id: bool) -> Result<Ticket, ErrorCode> {
        let ticket = self.resume(now, request, by_id)?;
        if let Ticket::Continues { session, .. } = &ticket {
            request.topics = session.lock().wanted();
        }
        Ok(ticket)
    }

    /// Like [`Self::begin`], but leaves the choice of the partitions to read to the caller.
    pub(crate) fn resume(
        &self,
        now: Duration,
        request: &FetchRequest,
        by_id: bool,
    ) -> Result<Ticket, ErrorCode> {
        let id = request.session_id;
        let epoch = request.session_epoch;
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            if id != NO_SESSION {
                self.slots.lock().close(id);
            }
            if epoch == FINAL_EPOCH || request.topics.is_empty() {
                return Ok(Ticket::Sessionless);
            }
            return Ok(Ticket::Opens { by_id });
        }
        let found = self.slots.lock().get(id);
        let session = found.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut open = session.lock();
        open.check(epoch, by_id)?;
        open.update(&request.topics, &request.forgotten_topics_data);
        if open.is_empty() {
            self.slots.lock().close(id);
            return Ok(Ticket::Sessionless);
        }
        open.advance();
        // The session was closed concurrently or grew too large. The client falls back to a full fetch.
        if !self.slots.lock().touch(now, id, open.len()) {
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        drop(open);
        Ok(Ticket::Continues { id, epoch, session })
    }

    /// Updates the session from `response` and removes unchanged partitions from the response.
    pub fn finish(
        &self,
        now: Duration,
        ticket: Ticket,
        request: &FetchRequest,
        response: &mut FetchResponse,
    ) {
        match ticket {
            Ticket::Sessionless => {}
            Ticket::Opens { by_id } => {
                let size = request.topics.iter().map(|topic| topic.partitions.len()).sum();
                let make = || {
                    let mut session = FetchSession::open(&request.topics, by_id);
                    session.note_full_response(&response.responses);
                    Arc::new(Mutex::new(session))
                };
                response.session_id = self.slots.lock().open(now, size, make).unwrap_or(NO_SESSION);
            }
            Ticket::Continues { id, epoch, session } => {
                let mut session = session.lock();
                response.session_id = id;
                if session.is_answering(epoch) {
                    session.note_response(&mut response.responses);
                } else {
                    response.responses.clear();
                    response.error_code = ErrorCode::InvalidFetchSessionEpoch.code();
                }
            }
        }
    }

    /// Counts sessions, for metrics.
    pub fn counts(&self) -> SessionCounts {
        let slots = self.slots.lock();
        let told = self.evictions_reported.swap(slots.evictions(), Ordering::AcqRel);
        SessionCounts {
            sessions: slots.len(),
            partitions: slots.partitions(),
            new_evictions: slots.evictions() - told,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tidemill_protocol::messages::fetch::{
        FetchPartition, FetchTopic, FetchableTopicResponse, ForgottenTopic, PartitionData,
    };

    fn request(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
        let partition = |partition: &i32| FetchPartition { partition: *partition, ..Default::default() };
        let topic = FetchTopic {
            topic: "t".to_owned(),
            partitions: partitions.iter().map(partition).collect(),
            ..FetchTopic::default()
        };
        let topics = if partitions.is_empty() { Vec::new() } else { vec![topic] };
        FetchRequest { session_id, session_epoch, topics, ..FetchRequest::default() }
    }

    fn forget(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
        let forgotten =
            ForgottenTopic { topic: "t".to_owned(), partitions: partitions.to_vec(), ..Default::default() };
        FetchRequest { forgotten_topics_data: vec![forgotten], ..request(session_id, session_epoch, &[]) }
    }

    struct Answered {
        session_id: i32,
        /// The partitions that were read.
        read: Vec<i32>,
        /// The partitions that were sent.
        told: Vec<i32>,
        error_code: i16,
    }

    /// Responds with empty data for every partition in the request.
    fn answer(sessions: &FetchSessions, request: &FetchRequest, ticket: Ticket) -> Answered {
        let read: Vec<i32> = request
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .map(|wanted| wanted.partition)
            .collect();
        let data = |index: &i32| PartitionData { partition_index: *index, ..PartitionData::default() };
        let topic = FetchableTopicResponse {
            topic: "t".to_owned(),
            partitions: read.iter().map(data).collect(),
            ..FetchableTopicResponse::default()
        };
        let mut response = FetchResponse { responses: vec![topic], ..FetchResponse::default() };
        sessions.finish(Duration::ZERO, ticket, request, &mut response);
        let told = response.responses.iter().flat_map(|topic| &topic.partitions);
        let told = told.map(|data| data.partition_index).collect();
        Answered { session_id: response.session_id, read, told, error_code: response.error_code }
    }

    fn ask(sessions: &FetchSessions, mut request: FetchRequest) -> Result<Answered, ErrorCode> {
        let ticket = sessions.begin(Duration::ZERO, &mut request, false)?;
        Ok(answer(sessions, &request, ticket))
    }

    #[test]
    fn an_incremental_request_reads_all_partitions_and_sends_changes() {
        let sessions = FetchSessions::new(10, 1);
        let opened = ask(&sessions, request(0, 0, &[0, 1])).unwrap();
        assert!(opened.session_id != 0);
        assert_eq!((opened.read, opened.told), (vec![0, 1], vec![0, 1]));
        let next = ask(&sessions, request(opened.session_id, 1, &[2])).unwrap();
        assert_eq!((next.session_id, next.read, next.told), (opened.session_id, vec![0, 1, 2], vec![2]));
    }

    #[test]
    fn a_request_without_a_session_leaves_nothing_behind() {
        let sessions = FetchSessions::new(10, 1);
        for request in [request(0, -1, &[0]), request(0, 0, &[])] {
            assert_eq!(ask(&sessions, request).unwrap().session_id, 0);
        }
        assert_eq!(sessions.counts().sessions, 0);
    }

    #[test]
    fn a_full_request_closes_the_session_that_it_names() {
        let sessions = FetchSessions::new(10, 1);
        let first = ask(&sessions, request(0, 0, &[0])).unwrap().session_id;
        let second = ask(&sessions, request(first, 0, &[0])).unwrap().session_id;
        assert!(second != 0 && second != first);
        assert_eq!(ask(&sessions, request(second, -1, &[0])).unwrap().session_id, 0);
        for id in [first, second] {
            assert_eq!(ask(&sessions, request(id, 1, &[])).err(), Some(ErrorCode::FetchSessionIdNotFound));
        }
        assert_eq!(sessions.counts().partitions, 0);
    }

    #[test]
    fn a_session_whose_partitions_are_all_forgotten_is_closed() {
        let sessions = FetchSessions::new(10, 1);
        let id = ask(&sessions, request(0, 0, &[0, 1])).unwrap().session_id;
        assert_eq!(ask(&sessions, forget(id, 1, &[0])).unwrap().read, [1]);
        assert_eq!(sessions.counts().partitions, 1);
        assert_eq!(ask(&sessions, forget(id, 2, &[1])).unwrap().session_id, 0);
        assert_eq!(sessions.counts().sessions, 0);
    }

    #[test]
    fn superseded_fetch_gets_invalid_fetch_session_epoch() {
        let sessions = FetchSessions::new(10, 1);
        let id = ask(&sessions, request(0, 0, &[0])).unwrap().session_id;
        let mut slow = request(id, 1, &[1]);
        let ticket = sessions.begin(Duration::ZERO, &mut slow, false).unwrap();
        let again = ask(&sessions, request(id, 1, &[1])).err();
        assert_eq!(again, Some(ErrorCode::InvalidFetchSessionEpoch), "a duplicate");
        assert_eq!(ask(&sessions, request(id, 2, &[])).unwrap().told, [1]);
        let overtaken = answer(&sessions, &slow, ticket);
        assert_eq!(overtaken.error_code, ErrorCode::InvalidFetchSessionEpoch.code());
        assert!(overtaken.told.is_empty());
    }

    #[test]
    fn a_fetch_in_progress_completes_after_its_session_is_closed() {
        let sessions = FetchSessions::new(10, 1);
        let id = ask(&sessions, request(0, 0, &[0])).unwrap().session_id;
        let mut slow = request(id, 1, &[1]);
        let ticket = sessions.begin(Duration::ZERO, &mut slow, false).unwrap();
        ask(&sessions, request(id, -1, &[0])).unwrap();
        assert_eq!(answer(&sessions, &slow, ticket).told, [1]);
        assert_eq!(ask(&sessions, request(id, 2, &[])).err(), Some(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn evictions_are_counted_once() {
        let sessions = FetchSessions::new(1, 1);
        ask(&sessions, request(0, 0, &[0])).unwrap();
        let mut full = request(0, 0, &[0]);
        let late = Duration::from_secs(121);
        let ticket = sessions.begin(late, &mut full, false).unwrap();
        let mut response = FetchResponse::default();
        sessions.finish(late, ticket, &full, &mut response);
        assert!(response.session_id != 0);
        assert_eq!(sessions.counts().new_evictions, 1);
        assert_eq!(sessions.counts(), SessionCounts { sessions: 1, partitions: 1, new_evictions: 0 });
    }
}
