"""The Tidemill workloads, by the names that `--workloads` accepts."""

from workloads.connect import Connect
from workloads.sql import Sql
from workloads.word_count import AtLeastOnceWordCount, ExactlyOnceWordCount

WORKLOADS = {
    "sql": [Sql],
    "connect": [Connect],
    "streams": [ExactlyOnceWordCount, AtLeastOnceWordCount],
}
