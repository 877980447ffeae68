package kafkago_test

import (
	"slices"
	"testing"

	"github.com/segmentio/kafka-go"

	. "tidemill/conformance/fixture"
)

func TestGroupResumesFromCommittedOffset(t *testing.T) {
	topic, group := Topic(t, 1), Name()
	write(t, topic, 0, messages("committed", "uncommitted")...)
	first := newReader(t, topic, group)
	Check(t, first.CommitMessages(t.Context(), fetch(t, first)))
	Equal(t, "second value", string(fetch(t, first).Value), "uncommitted")
	Check(t, first.Close())
	offsets, err := Client(t).ConsumerOffsets(t.Context(), kafka.TopicAndGroup{Topic: topic, GroupId: group})
	Check(t, err)
	Equal(t, "committed offsets", offsets, map[int]int64{0: 1})
	Equal(t, "first value of the next member", string(fetch(t, newReader(t, topic, group)).Value), "uncommitted")
}

func TestGroupRebalances(t *testing.T) {
	topic, group, client := Topic(t, 2), Name(), Client(t)
	assignments := func() [][]int {
		described, err := client.DescribeGroups(t.Context(), &kafka.DescribeGroupsRequest{GroupIDs: []string{group}})
		if err != nil || described.Groups[0].GroupState != "Stable" {
			return nil
		}
		var result [][]int
		for _, member := range described.Groups[0].Members {
			for _, assigned := range member.MemberAssignments.Topics {
				result = append(result, slices.Sorted(slices.Values(assigned.Partitions)))
			}
		}
		slices.SortFunc(result, slices.Compare)
		return result
	}
	newReader(t, topic, group)
	Eventually(t, "assignment of the only member", assignments, [][]int{{0, 1}})
	second := newReader(t, topic, group)
	Eventually(t, "assignments of two members", assignments, [][]int{{0}, {1}})
	Check(t, second.Close())
	Eventually(t, "assignment of the remaining member", assignments, [][]int{{0, 1}})
}
