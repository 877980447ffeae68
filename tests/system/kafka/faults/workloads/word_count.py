"""The Streams word count, once for each processing guarantee."""

import json
from collections import Counter

from system.kafka.admin import create_topics
from system.kafka.faults.outputs import TopicOutput
from system.kafka.faults.workloads.base import KEYS, Workload
from system.support.checks import require_none, require_records
from system.support.files import EXAMPLES, write_properties


def line(sequence):
    """One recurring word, which exercises the state, and one unique word, which identifies the record."""
    return f"w{sequence % KEYS} n{sequence}"


def sequence_of(word, _count):
    return int(word[1:]) if word.startswith("n") else None


def expected_counts(total):
    return Counter(word for sequence in range(total) for word in line(sequence).split())


class WordCount(Workload):
    def start_with(self, settings):
        self.input_topic = f"{self.name}-lines"
        output_topic = f"{self.name}-word-counts"
        create_topics(self.bootstrap, [self.input_topic, output_topic])
        properties = {"application.id": self.name, "bootstrap.servers": self.bootstrap, "state.dir": self.directory}
        file = write_properties(self.directory.with_suffix(".properties"), {**properties, **settings})
        self.launch([EXAMPLES / "word_count", file, self.input_topic, output_topic])
        self.outputs = [TopicOutput(self.name, self.bootstrap, output_topic, sequence_of)]

    def feed(self, sequence):
        self.feeder.send(self.input_topic, sequence, line(sequence))

    def updates(self):
        return [(record.key, json.loads(record.value)) for record in self.outputs[0].records]


class ExactlyOnceWordCount(WordCount):
    name = "streams-exactly-once"

    def start(self):
        self.start_with({"processing.guarantee": "exactly_once_v2"})

    def verify_outputs(self, total):
        updates = self.updates()
        require_records(dict(updates).items(), expected_counts(total).items())
        require_none([update for update, times in Counter(updates).items() if times > 1], "updates are duplicated")


class AtLeastOnceWordCount(WordCount):
    name = "streams-at-least-once"

    def start(self):
        # Counts are emitted on commit. The default interval of 30 s exceeds the tolerance for resume times.
        self.start_with({"processing.guarantee": "at_least_once", "commit.interval.ms": 100})

    def verify_outputs(self, total):
        counts = dict(self.updates())
        expected = expected_counts(total)
        require_records(counts.keys(), expected.keys())
        too_low = [(word, count, expected[word]) for word, count in counts.items() if count < expected[word]]
        require_none(too_low, "counts are too low (word, actual, expected)")
