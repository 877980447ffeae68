//! Tests corruption of the state directory: state is intact, restored or rejected, but never wrong.
//!
//! `TIDEMILL_STATE_FLIPS` sets the number of bit flips, each in its own copy of the state: `make faults`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, StartError, StreamsBuilder, Topology,
};
use tidemill_testkit::{TIMEOUT, setting, wait_for};

use crate::cluster::Cluster;

const FLIPS: u64 = 8;
const WORDS: usize = 2_000;

/// Returns the files below `folder` in the order of their paths.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort_unstable();
    paths.into_iter().flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// Copies `from` to `to` with one bit changed, at `share` of all its bytes.
fn copy_with_flip(from: &Path, to: &Path, share: f64) -> PathBuf {
    let files = files(from);
    let size: u64 = files.iter().map(|file| file.metadata().unwrap().len()).sum();
    let mut left = (share * size as f64) as usize;
    let mut flipped = None;
    for file in files {
        let mut bytes = fs::read(&file).unwrap();
        let file = file.strip_prefix(from).unwrap();
        match bytes.get_mut(left) {
            Some(byte) if flipped.is_none() => {
                *byte ^= 1 << (left % 8);
                flipped = Some(file.to_owned());
            }
            _ => left = left.saturating_sub(bytes.len()),
        }
        fs::create_dir_all(to.join(file).parent().unwrap()).unwrap();
        fs::write(to.join(file), bytes).unwrap();
    }
    flipped.unwrap()
}

/// Returns all counts, or `None` if the application fails to start or the store cannot be read.
fn counts(application: &Application) -> Option<BTreeMap<String, i64>> {
    if application.wait_until_running(TIMEOUT) != ApplicationState::Running {
        return None;
    }
    let entries = application.key_value_store::<String, i64>("counts").unwrap().all(usize::MAX).ok()?;
    Some(entries.into_iter().map(|entry| (entry.key, entry.value)).collect())
}

/// An application that has counted words and stopped, with its state in the directory `good`.
struct Counted {
    cluster: Cluster,
    topology: Topology,
    expected: BTreeMap<String, i64>,
}

impl Counted {
    fn new(materialized: Materialized<i64>) -> Self {
        let cluster = Cluster::start();
        cluster.create_topic("words", 1);
        let builder = StreamsBuilder::new();
        let words = builder.stream("words", Consumed::with(string(), string()));
        words.group_by_key(Grouped::inherited()).count(materialized);
        let expected = (0..WORDS).map(|number| (format!("word-{number}"), 1)).collect();
        let counted = Self { cluster, topology: builder.build().unwrap(), expected };
        let application = counted.start(&counted.good()).unwrap();
        let words = counted.expected.keys().map(|word| (Some(word.as_str()), "", 0));
        counted.cluster.produce_keyed("words", words);
        wait_for("all counts", || counts(&application), |counts| counts.as_ref() == Some(&counted.expected));
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
        counted
    }

    fn good(&self) -> PathBuf {
        self.cluster.state_dir("good")
    }

    fn start(&self, state_dir: &Path) -> Result<Application, StartError> {
        let mut config = self.cluster.config("flipped", state_dir);
        config.static_membership = false;
        Application::start(&self.topology, &config)
    }

    /// Edits the largest file of the state whose name contains `name`; deletes it if `edit` returns `None`.
    fn damage(&self, name: &str, edit: fn(Vec<u8>) -> Option<Vec<u8>>) {
        let named = |file: &PathBuf| file.file_name().unwrap().to_str().unwrap().contains(name);
        let named = files(&self.good()).into_iter().filter(named);
        let file = named.max_by_key(|file| file.metadata().unwrap().len()).unwrap();
        match edit(fs::read(&file).unwrap()) {
            Some(bytes) => fs::write(file, bytes).unwrap(),
            None => fs::remove_file(file).unwrap(),
        }
    }

    fn counts_after_a_start(&self) -> Option<BTreeMap<String, i64>> {
        let application = self.start(&self.good()).unwrap();
        let counts = counts(&application);
        application.close(TIMEOUT);
        counts
    }
}

fn truncated(mut bytes: Vec<u8>) -> Option<Vec<u8>> {
    bytes.truncate(bytes.len() / 2);
    Some(bytes)
}

#[test]
fn state_that_does_not_open_is_restored_from_the_changelog() {
    let counted = Counted::new(Materialized::named("counts"));
    let deleted = |_| None;
    let emptied = |_| Some(Vec::new());
    for (name, edit) in [
        (".sst", truncated as fn(_) -> _),
        (".sst", deleted),
        ("MANIFEST", deleted),
        ("CURRENT", emptied),
        ("format", emptied),
    ] {
        counted.damage(name, edit);
        assert!(counted.counts_after_a_start().as_ref() == Some(&counted.expected), "{name}");
    }
}

#[test]
fn state_with_a_corrupt_block_is_restored_at_the_start_after_its_discovery() {
    let counted = Counted::new(Materialized::named("counts"));
    counted.damage(".sst", |mut bytes| {
        bytes[100] ^= 1;
        Some(bytes)
    });
    assert!(counted.counts_after_a_start().is_none());
    assert!(counted.counts_after_a_start() == Some(counted.expected));
}

#[test]
fn corrupt_state_without_a_changelog_is_kept_and_reported() {
    let counted = Counted::new(Materialized::named("counts").logging_disabled());
    counted.damage(".sst", truncated);
    let application = counted.start(&counted.good()).unwrap();
    assert_eq!(application.wait_until_running(TIMEOUT), ApplicationState::Failed);
    let failure = format!("{:?}", application.failure().unwrap());
    assert!(failure.contains("no changelog") && failure.contains("0_0/rocksdb"), "{failure}");
    assert!(files(&counted.good()).iter().any(|file| file.extension().is_some_and(|ending| ending == "sst")));
}

#[test]
fn bit_flip_in_the_state_directory_never_gives_a_wrong_result() {
    let flips = setting("TIDEMILL_STATE_FLIPS", FLIPS);
    let counted = Counted::new(Materialized::named("counts"));
    let Counted { cluster, expected, .. } = &counted;
    let good = counted.good();
    let mut refused = 0;
    for flip in 0..flips {
        let state_dir = cluster.state_dir(&format!("flip-{flip}"));
        let file = copy_with_flip(&good, &state_dir, (flip as f64 + 0.5) / flips as f64);
        let application = counted.start(&state_dir);
        match application.as_ref().ok().and_then(counts) {
            Some(counts) => assert!(counts == *expected, "flip {flip} in {} is believed", file.display()),
            None => refused += 1,
        }
        drop(application);
        fs::remove_dir_all(state_dir).unwrap();
    }
    assert!(refused < flips, "nothing can be read at all");
    println!("state flips: {flips} bits flipped, {refused} times refused, no wrong answer");
}
