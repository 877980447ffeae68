//! Every dynamic key changes the behaviour of an existing partition, at each level where it can be set.

use std::path::PathBuf;

use tidemill_broker::config::registry::{BROKER, TOPIC};
use tidemill_config::{Key, Status};
use tidemill_environment::{Clock, SystemClock};
use tidemill_protocol::Records;
use tidemill_protocol::records::{BatchBuilder, BatchOptions, ProducerIdentity};
use tidemill_testkit::{TestBroker, Wire};

use crate::batches::records;
use crate::configs::{alter, change};

const NAME: &str = "orders";
const DAY_MS: i64 = 86_400_000;
const TEN_DAYS: &str = "864000000";
const BUSY: &[(&str, &str)] = &[
    ("log.cleaner.backoff.ms", "10"),
    ("log.scrub.interval.ms", "10"),
    ("log.retention.check.interval.ms", "10"),
    ("log.message.timestamp.after.max.ms", "43200000"),
];
const SMALL: (&str, &str) = ("segment.bytes", "200");
const COMPACT: (&str, &str) = ("cleanup.policy", "compact");
const EAGER: (&str, &str) = ("min.cleanable.dirty.ratio", "0.01");

/// A key, its value before and after the change, the other keys of the topic, and a measurement that the change alters.
struct Case(&'static str, [&'static str; 2], &'static [(&'static str, &'static str)], fn(&mut Probe) -> i64);

const CASES: &[Case] = &[
    Case("cleanup.policy", ["delete", "compact"], &[], |probe| probe.append(None, Some("v"), 0)),
    Case("compression.type", ["producer", "gzip"], &[], Probe::stored_size),
    Case("compression.gzip.level", ["1", "9"], &[("compression.type", "gzip")], Probe::stored_size),
    Case("compression.zstd.level", ["1", "19"], &[("compression.type", "zstd")], Probe::stored_size),
    Case("max.message.bytes", ["1000", "10"], &[], |probe| probe.append(Some("k"), Some("v"), 0)),
    Case("message.timestamp.after.max.ms", [TEN_DAYS, "1"], &[], |probe| probe.append(None, None, DAY_MS)),
    Case("message.timestamp.before.max.ms", [TEN_DAYS, "1"], &[], |probe| probe.append(None, None, -DAY_MS)),
    // A timestamp that the broker replaces is not validated.
    Case("message.timestamp.type", ["CreateTime", "LogAppendTime"], &[], |probe| {
        probe.append(None, None, DAY_MS)
    }),
    Case("segment.bytes", ["1000000", "200"], &[], Probe::rolls),
    Case("segment.ms", [TEN_DAYS, "10000"], &[], Probe::rolls),
    Case("segment.jitter.ms", ["0", "10000"], &[("segment.ms", "10000")], Probe::rolls),
    Case("segment.index.bytes", ["1000000", "48"], &[("index.interval.bytes", "1")], Probe::rolls),
    Case("index.interval.bytes", ["1000000", "1"], &[("segment.index.bytes", "48")], Probe::rolls),
    Case("retention.bytes", ["-1", "1"], &[SMALL], Probe::has_expired),
    Case("retention.ms", [TEN_DAYS, "1"], &[SMALL], Probe::has_expired),
    Case("min.cleanable.dirty.ratio", ["1.0", "0.01"], &[SMALL, COMPACT], Probe::is_compacted),
    Case("min.compaction.lag.ms", [TEN_DAYS, "0"], &[SMALL, COMPACT, EAGER], Probe::is_compacted),
    Case(
        "max.compaction.lag.ms",
        [TEN_DAYS, "1"],
        &[SMALL, COMPACT, ("min.cleanable.dirty.ratio", "1.0")],
        Probe::is_compacted,
    ),
    Case("delete.retention.ms", [TEN_DAYS, "0"], &[SMALL, COMPACT, EAGER], Probe::has_lost_a_tombstone),
    Case("log.cleaner.threads", ["0", "1"], &[SMALL, COMPACT, EAGER], Probe::is_compacted),
    Case("log.cleaner.backoff.ms", [TEN_DAYS, "10"], &[SMALL, COMPACT, EAGER], Probe::is_compacted),
    Case(
        "log.cleaner.io.max.bytes.per.second",
        ["1", "1000000"],
        &[SMALL, COMPACT, EAGER],
        Probe::is_compacted,
    ),
    Case("log.scrub.interval.ms", ["0", "10"], &[SMALL], Probe::finds_damage),
    Case("log.scrub.io.max.bytes.per.second", ["1", "1000000"], &[SMALL], Probe::finds_damage),
    Case("producer.id.expiration.ms", [TEN_DAYS, "1"], &[], Probe::accepts_a_sequence_gap),
    Case("max.partitions", ["100000", "1"], &[], Probe::creates_a_topic),
];

/// The dynamic keys without a case, and the reason.
const WITHOUT_CASE: [(&str, &str); 13] = [
    (".replication.throttled.", "`tests/system/cluster` throttles a move"),
    ("cordoned.log.dirs", "`tests/system/cluster` decommissions a broker"),
    ("min.insync.replicas", "it needs replicas; `tests/system/cluster` writes to a minority"),
    ("unclean.leader.election.enable", "it needs replicas; `tests/system/cluster` elects an outdated one"),
    ("max.connections", "`limits` and `configs` observe the connection limits"),
    ("ssl.", "`tests/system/security/broker` replaces a listener's key store"),
    ("sasl.", "the client's `secured_broker` tests change a listener's mechanisms"),
    ("principal.builder.class", "it has one valid value"),
    ("flush.", "a sync cannot be observed through the protocol"),
    ("log.cleaner.dedupe.buffer.size", "it changes only the number of cleaner passes"),
    ("log.cleaner.io.buffer.", "it changes only the cleaner's memory"),
    ("config.providers", "references are resolved at startup"),
    ("internal.segment.bytes", "`log_life` rolls segments with it"),
];

struct Probe {
    wire: Wire,
    directory: PathBuf,
    /// Four days ago, so that records are old but within the default retention.
    start_ms: i64,
    round: i64,
}

impl Probe {
    /// Appends a record with a timestamp `ahead_ms` from now; returns the error code.
    fn append(&mut self, key: Option<&str>, value: Option<&str>, ahead_ms: i64) -> i64 {
        self.append_at(key, value, SystemClock::new().now().wall_ms + ahead_ms)
    }

    fn append_at(&mut self, key: Option<&str>, value: Option<&str>, timestamp: i64) -> i64 {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.try_append(timestamp, key.map(str::as_bytes), value.map(str::as_bytes), &[]).unwrap();
        self.wire.produce(NAME, builder.build().unwrap(), -1).error_code.into()
    }

    fn end(&mut self) -> i64 {
        self.wire.fetch(NAME, 0, 0).high_watermark
    }

    fn segments(&self) -> Vec<PathBuf> {
        let files = std::fs::read_dir(&self.directory).unwrap().map(|entry| entry.unwrap().path());
        let mut files: Vec<_> =
            files.filter(|path| path.extension().is_some_and(|end| end == "log")).collect();
        files.sort();
        files
    }

    fn stored_size(&mut self) -> i64 {
        let text: String = (0..5_000).map(|number| (number * number % 977).to_string()).collect();
        let offset = self.end();
        assert_eq!(self.append_at(None, Some(&text), self.start_ms), 0);
        assert_eq!(self.append_at(None, None, self.start_ms), 0);
        let Some(Records::Inline(bytes)) = self.wire.fetch(NAME, offset, 0).records else {
            panic!("no records")
        };
        i32::from_be_bytes(bytes[8..12].try_into().unwrap()).into()
    }

    /// Returns how many segments 15 records, one second apart, start.
    fn rolls(&mut self) -> i64 {
        // In the future, so that the broker rolls no segment for its age by the wall clock.
        let first_ms = self.start_ms + 4 * DAY_MS + self.round * 60_000;
        self.append_at(None, None, first_ms);
        let before = self.segments().len();
        (1..15).for_each(|second| assert_eq!(self.append_at(None, None, first_ms + second * 1_000), 0));
        (self.segments().len() - before).try_into().unwrap()
    }

    fn fill(&mut self, key: &str, value: Option<&str>) {
        (0..4).for_each(|number| {
            assert_eq!(self.append_at(Some(&key.replace('#', &number.to_string())), value, self.start_ms), 0)
        });
    }

    fn has_expired(&mut self) -> i64 {
        self.fill("key", Some("value"));
        i64::from(self.wire.fetch(NAME, 0, 0).error_code != 0)
    }

    fn has_gaps(&mut self) -> i64 {
        let end = self.end();
        let mut offset = 0;
        while offset < end {
            let found = records(&self.wire.fetch(NAME, offset, 0));
            if found.is_empty() || found.iter().zip(offset..).any(|((found, _), expected)| *found != expected)
            {
                return 1;
            }
            offset += i64::try_from(found.len()).unwrap();
        }
        0
    }

    fn is_compacted(&mut self) -> i64 {
        self.fill("key", Some("value"));
        self.has_gaps()
    }

    fn has_lost_a_tombstone(&mut self) -> i64 {
        self.fill(&format!("key-{}-#", self.round), None);
        self.has_gaps()
    }

    /// Damages the second segment once, and says whether the scrub has marked it.
    fn finds_damage(&mut self) -> i64 {
        if self.round == 0 {
            (0..3).for_each(|_| self.fill("key", Some("value")));
            let path = self.segments().remove(1);
            let mut bytes = std::fs::read(&path).unwrap();
            *bytes.last_mut().unwrap() ^= 1;
            std::fs::write(path, bytes).unwrap();
        }
        i64::from((0..12).any(|offset| self.wire.fetch(NAME, offset, 0).error_code != 0))
    }

    /// A producer whose state has expired may continue with any sequence number.
    fn accepts_a_sequence_gap(&mut self) -> i64 {
        let mut append = |base_sequence| {
            let producer = Some(ProducerIdentity { id: 7, epoch: 0, base_sequence });
            let mut builder = BatchBuilder::new(BatchOptions { producer, ..BatchOptions::default() });
            builder.try_append(self.start_ms, None, None, &[]).unwrap();
            self.wire.produce(NAME, builder.build().unwrap(), -1).error_code
        };
        if self.round == 0 {
            assert_eq!(append(0), 0);
        }
        append(100).into()
    }

    fn creates_a_topic(&mut self) -> i64 {
        self.wire.try_create_topic(&format!("topic-{}", self.round), 1, &[]).topics[0].error_code.into()
    }

    /// Measures, then gives the background threads 20 ms by waiting for an idle topic.
    fn measure(&mut self, case: &Case) -> i64 {
        let measured = case.3(self);
        self.round += 1;
        self.wire.fetch("idle", 0, 20);
        measured
    }
}

/// Returns the broker key that is the default of a topic key.
fn broker_key(name: &str) -> &str {
    TOPIC.find(name).and_then(|key| key.flag_arguments("from").next()).unwrap_or(name)
}

fn observe(case: &Case, resource_type: i8, name: &str, key: &str) {
    let Case(_, [before, after], topic_keys, _) = case;
    let broker = TestBroker::with(BUSY);
    let start_ms = SystemClock::new().now().wall_ms - 4 * DAY_MS;
    let directory = broker.data_dir().join(format!("{NAME}-0"));
    let mut probe = Probe { wire: broker.connect(), directory, start_ms, round: 0 };
    probe.wire.create_topic("idle", 1, &[]);
    probe.wire.create_topic(NAME, 1, topic_keys);
    let set = |probe: &mut Probe, value: &str| {
        let altered = alter(&mut probe.wire, resource_type, name, change(key, 0, Some(value)));
        assert_eq!(altered.error_code, 0, "{altered:?}");
    };
    let resource = (resource_type, name);
    set(&mut probe, before);
    // A pass that began under the previous value finds the topic empty.
    probe.wire.fetch("idle", 0, 100);
    let unchanged = probe.measure(case);
    assert!((0..5).all(|_| probe.measure(case) == unchanged), "{key}={before} on {resource:?} is not stable");
    set(&mut probe, after);
    assert!(
        (0..500).any(|_| probe.measure(case) != unchanged),
        "{key}={after} on {resource:?} has no effect"
    );
}

#[test]
fn dynamic_keys_take_effect_at_topic_level() {
    for case in CASES.iter().filter(|case| TOPIC.find(case.0).is_some()) {
        observe(case, 2, NAME, case.0);
    }
}

#[test]
fn dynamic_keys_take_effect_at_broker_level() {
    CASES.iter().for_each(|case| observe(case, 4, "1", broker_key(case.0)));
}

#[test]
fn dynamic_keys_take_effect_at_cluster_level() {
    CASES.iter().for_each(|case| observe(case, 4, "", broker_key(case.0)));
}

#[test]
fn every_honoured_dynamic_key_has_a_case() {
    let dynamic = TOPIC.keys().chain(BROKER.keys().filter(|key| key.has_flag("dynamic")));
    let is_covered = |key: &&Key| {
        CASES.iter().any(|case| [case.0, broker_key(case.0)].contains(&key.name))
            || WITHOUT_CASE.iter().any(|(part, _)| key.name.contains(part))
    };
    let missing: Vec<&str> = dynamic
        .filter(|key| key.status == Status::Honoured && !is_covered(key))
        .map(|key| key.name)
        .collect();
    assert!(missing.is_empty(), "add a case for {missing:?}");
}
