import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.MemberDescription;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;

/** Subscriptions, and the administration of groups and their offsets, with both protocols. */
class GroupCalls {
    private static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    private static final TopicPartition OTHER = new TopicPartition("other", 0);
    private static final TopicPartition ABSENT = new TopicPartition("absent", 0);

    private final Calls calls;
    private final Admin admin;

    GroupCalls(Calls calls) {
        this.calls = calls;
        this.admin = calls.admin;
    }

    void run() throws Exception {
        calls.createTopic("orders", 2, 5);
        calls.createTopic("orders-archive", 2, 5);
        calls.createTopic("other", 1, 5);
        subscribeToPatterns();
        for (var protocol : List.of(Application.Protocol.EAGER, Application.Protocol.CONSUMER)) {
            administer(protocol);
            removeMembers(protocol);
            removeRunningMember(protocol);
        }
        administerAbsentGroup();
        for (var type : List.of(GroupType.CLASSIC, GroupType.CONSUMER, GroupType.SHARE)) {
            calls.record("list groups of type " + type, () -> groupIds(new ListGroupsOptions().withTypes(Set.of(type))));
        }
        calls.record("list empty groups", () -> groupIds(new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))));
        calls.record("list consumer groups", () -> groupIds(ListGroupsOptions.forConsumerGroups()));
    }

    static String describe(Calls calls, String id) throws Exception {
        var group = calls.admin.describeConsumerGroups(List.of(id)).all().get().get(id);
        return group.type() + " " + group.groupState() + " assignor=" + group.partitionAssignor()
                + " simple=" + group.isSimpleConsumerGroup() + " " + Calls.sorted(group.members(), GroupCalls::member);
    }

    private static String member(MemberDescription member) {
        return member.clientId() + " " + member.host() + " instance=" + member.groupInstanceId().orElse("")
                + " upgraded=" + member.upgraded().orElse(null) + " partitions=" + member.assignment().topicPartitions().size()
                + " target=" + member.targetAssignment().map(target -> target.topicPartitions().size()).orElse(null);
    }

    static Object list(Calls calls, String id) throws Exception {
        return calls.admin.listGroups().all().get().stream().filter(group -> group.groupId().equals(id)).toList();
    }

    private Object groupIds(ListGroupsOptions options) throws Exception {
        return Calls.sorted(admin.listGroups(options).all().get(), group -> group.groupId());
    }

    private Object offsets(String group, TopicPartition... partitions) throws Exception {
        var spec = new ListConsumerGroupOffsetsSpec().topicPartitions(partitions.length == 0 ? null : List.of(partitions));
        var offsets = admin.listConsumerGroupOffsets(Map.of(group, spec)).partitionsToOffsetAndMetadata(group).get();
        return Calls.sorted(offsets.entrySet(), entry -> entry);
    }

    private Object alterOffset(String group, TopicPartition partition, String metadata) {
        return admin.alterConsumerGroupOffsets(group, Map.of(partition, new OffsetAndMetadata(2, metadata))).all();
    }

    private void subscribeToPatterns() throws Exception {
        for (var protocol : List.of(Application.Protocol.EAGER, Application.Protocol.CONSUMER)) {
            var pattern = Pattern.compile("orders.*");
            consume(protocol, new Application(calls, "client-pattern-" + protocol,
                    (consumer, listener) -> consumer.subscribe(pattern, listener)));
        }
        for (String regex : List.of("orders.*", "(")) {
            var pattern = new SubscriptionPattern(regex);
            var application = new Application(calls, "broker-pattern-" + regex,
                    (consumer, listener) -> consumer.subscribe(pattern, listener));
            consume(Application.Protocol.CONSUMER, application);
        }
    }

    private void consume(Application.Protocol protocol, Application application) throws Exception {
        application.start(protocol, null);
        Calls.await("the records of " + application.group, () -> application.deliveries.size() == 20 || !application.problems.isEmpty());
        application.stopAll();
        calls.record(application.group + ": problems", () -> application.problems);
        calls.record(application.group + ": offsets", () -> offsets(application.group));
    }

    private void administer(Application.Protocol protocol) throws Exception {
        String group = "administered-" + protocol;
        calls.record(group + ": create by altering an offset", () -> alterOffset(group, OTHER, "note"));
        calls.record(group + ": describe without members", () -> describe(calls, group));
        var application = new Application(calls, group, "orders");
        application.start(protocol, null);
        application.awaitShare(2);
        Calls.await("the records", () -> application.deliveries.size() == 10);
        for (String phase : List.of(group + ", running: ", group + ", empty: ")) {
            calls.record(phase + "describe", () -> describe(calls, group));
            calls.record(phase + "describe as classic", () -> {
                var described = admin.describeClassicGroups(List.of(group)).all().get().get(group);
                return described.state() + " " + described.protocol() + " " + Calls.sorted(described.members(), GroupCalls::member);
            });
            calls.record(phase + "authorized operations", () -> {
                var options = new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true);
                var described = admin.describeConsumerGroups(List.of(group), options).all().get().get(group);
                return Calls.sorted(described.authorizedOperations(), operation -> operation);
            });
            calls.record(phase + "list", () -> list(calls, group));
            calls.record(phase + "all offsets", () -> offsets(group));
            calls.record(phase + "named offsets", () -> offsets(group, ORDERS, OTHER));
            calls.record(phase + "offset of an absent topic", () -> offsets(group, ABSENT));
            calls.record(phase + "alter an offset", () -> alterOffset(group, ORDERS, ""));
            calls.record(phase + "alter with long metadata", () -> alterOffset(group, ORDERS, "x".repeat(5000)));
            for (var partition : List.of(ORDERS, OTHER, ABSENT)) {
                calls.record(phase + "delete the offset of " + partition,
                        () -> admin.deleteConsumerGroupOffsets(group, Set.of(partition)).all());
            }
            calls.record(phase + "remaining offsets", () -> offsets(group));
            calls.record(phase + "delete", () -> admin.deleteConsumerGroups(List.of(group)).all());
            application.stopAll();
        }
        calls.record(group + ": offsets after the deletion", () -> offsets(group));
    }

    private void removeMembers(Application.Protocol protocol) throws Exception {
        String group = "removal-" + protocol;
        var application = new Application(calls, group, "orders");
        application.start(protocol, "one");
        application.start(protocol, "two");
        application.awaitShare(1);
        application.stopAll();
        calls.record(group + ": closed static members", () -> instanceIds(group));
        calls.record(group + ": remove an instance", () -> remove(group, "one"));
        calls.record(group + ": remove it again", () -> remove(group, "one"));
        calls.record(group + ": remaining members", () -> instanceIds(group));
        calls.record(group + ": remove all", () -> removeAll(group));
        calls.record(group + ": without members", () -> describe(calls, group));
        calls.record(group + ": remove all of none", () -> removeAll(group));
    }

    /** Removing all members names a dynamic member by its member id. It loses its partitions and rejoins. */
    private void removeRunningMember(Application.Protocol protocol) throws Exception {
        String group = "running-" + protocol;
        var application = new Application(calls, group, "orders");
        application.start(protocol, null);
        Calls.await("the records", () -> application.deliveries.size() == 10);
        calls.record(group + ": remove a running member", () -> removeAll(group));
        Calls.await("the removal", () -> !application.problems.isEmpty());
        calls.record(group + ": problems", () -> application.problems);
        Calls.await("the uncommitted records", () -> application.deliveries.values().stream().allMatch(count -> count == 2));
        application.stopAll();
    }

    private Object instanceIds(String group) throws Exception {
        var members = admin.describeConsumerGroups(List.of(group)).all().get().get(group).members();
        return Calls.sorted(members, member -> member.groupInstanceId().orElse(""));
    }

    private Object remove(String group, String instanceId) {
        var options = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove(instanceId)));
        return admin.removeMembersFromConsumerGroup(group, options).all();
    }

    private Object removeAll(String group) {
        return admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions()).all();
    }

    private void administerAbsentGroup() {
        for (String group : List.of("absent", "")) {
            String name = "group \"" + group + "\": ";
            calls.record(name + "describe", () -> describe(calls, group));
            calls.record(name + "describe as classic", () -> admin.describeClassicGroups(List.of(group)).all());
            calls.record(name + "offsets", () -> offsets(group));
            calls.record(name + "delete an offset", () -> admin.deleteConsumerGroupOffsets(group, Set.of(ORDERS)).all());
            calls.record(name + "remove an instance", () -> remove(group, "one"));
            calls.record(name + "delete", () -> admin.deleteConsumerGroups(List.of(group)).all());
        }
    }
}
