import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;

/** The calls of the Admin interface that do not concern groups, on a single node without an authorizer. */
class AdminCalls {
    private static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    private static final TopicPartition ABSENT = new TopicPartition("absent", 0);
    private static final Uuid ABSENT_ID = new Uuid(7, 7);

    private final Calls calls;
    private final Admin admin;

    AdminCalls(Calls calls) {
        this.calls = calls;
        this.admin = calls.admin;
    }

    void run() throws Exception {
        calls.createTopic("orders", 2, 5);
        createTopics();
        describeAndDeleteTopics();
        configs();
        offsets();
        replicas();
        cluster();
        quotas();
        credentials();
        transactions();
    }

    private Object create(NewTopic topic) {
        return admin.createTopics(List.of(topic)).all();
    }

    private Object grow(String topic, NewPartitions partitions) {
        return admin.createPartitions(Map.of(topic, partitions)).all();
    }

    private void createTopics() throws Exception {
        calls.record("create a topic with defaults", () -> {
            var created = admin.createTopics(List.of(new NewTopic("defaults", Optional.empty(), Optional.empty())));
            return created.numPartitions("defaults").get() + " " + created.replicationFactor("defaults").get()
                    + " " + entry(created.config("defaults").get().get("cleanup.policy"));
        });
        calls.record("create a topic with an assignment", () -> create(new NewTopic("assigned", Map.of(0, List.of(1)))));
        calls.record("create an existing topic", () -> create(new NewTopic("orders", 1, (short) 1)));
        calls.record("create a topic with an invalid name", () -> create(new NewTopic("a b", 1, (short) 1)));
        calls.record("create a topic without partitions", () -> create(new NewTopic("new", 0, (short) 1)));
        calls.record("create a topic with too many replicas", () -> create(new NewTopic("new", 1, (short) 2)));
        calls.record("create a topic on an absent broker", () -> create(new NewTopic("new", Map.of(0, List.of(9)))));
        calls.record("create a topic with an unknown key", () -> create(new NewTopic("new", 1, (short) 1).configs(Map.of("a", "b"))));
        calls.record("create a topic with a null value",
                () -> create(new NewTopic("new", 1, (short) 1).configs(Collections.singletonMap("retention.ms", null))));
        calls.record("validate a topic",
                () -> admin.createTopics(List.of(new NewTopic("new", 1, (short) 1)), new CreateTopicsOptions().validateOnly(true)).all());
        calls.record("add partitions", () -> grow("defaults", NewPartitions.increaseTo(2)));
        calls.record("add assigned partitions", () -> grow("defaults", NewPartitions.increaseTo(3, List.of(List.of(1)))));
        calls.record("add partitions with an empty assignment", () -> grow("defaults", NewPartitions.increaseTo(4, List.of())));
        calls.record("remove partitions", () -> grow("defaults", NewPartitions.increaseTo(1)));
        calls.record("add partitions to an absent topic", () -> grow("absent", NewPartitions.increaseTo(2)));
        Calls.await("the partitions", () -> describe("defaults").partitions().size() == 3);
        calls.record("list topics",
                () -> Calls.sorted(admin.listTopics().listings().get(), topic -> topic.name() + " " + topic.isInternal()));
    }

    private TopicDescription describe(String name) throws Exception {
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true).partitionSizeLimitPerResponse(2);
        return admin.describeTopics(List.of(name), options).allTopicNames().get().get(name);
    }

    private TopicDescription describe(Uuid id) throws Exception {
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        return admin.describeTopics(TopicCollection.ofTopicIds(List.of(id)), options).allTopicIds().get().get(id);
    }

    private static String summary(TopicDescription topic) {
        var partitions = Calls.sorted(topic.partitions(), partition -> partition.partition() + " leader=" + partition.leader().id()
                + " replicas=" + partition.replicas().size() + " isr=" + partition.isr().size() + " elr=" + partition.elr());
        return topic.name() + " " + partitions + " " + Calls.sorted(topic.authorizedOperations(), operation -> operation);
    }

    private void describeAndDeleteTopics() throws Exception {
        Uuid id = describe("defaults").topicId();
        calls.record("describe a topic by name", () -> summary(describe("defaults")));
        calls.record("describe a topic by id", () -> summary(describe(id)));
        calls.record("describe an absent topic", () -> describe("absent"));
        calls.record("describe an invalid name", () -> describe("a b"));
        calls.record("describe an absent id", () -> describe(ABSENT_ID));
        calls.record("delete a topic by name", () -> admin.deleteTopics(List.of("assigned")).all());
        calls.record("delete a topic by id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all());
        calls.record("delete an absent topic", () -> admin.deleteTopics(List.of("absent")).all());
        calls.record("delete an absent id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(ABSENT_ID))).all());
    }

    private static String entry(ConfigEntry entry) {
        return entry.value() + " " + entry.source() + " readOnly=" + entry.isReadOnly() + " " + entry.synonyms();
    }

    private ConfigEntry config(ConfigResource resource, String key) throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true);
        return admin.describeConfigs(List.of(resource), options).all().get().get(resource).get(key);
    }

    private KafkaFuture<Void> alter(ConfigResource resource, AlterConfigOp.OpType type, String key, String value) {
        return admin.incrementalAlterConfigs(Map.of(resource, List.of(new AlterConfigOp(new ConfigEntry(key, value), type)))).all();
    }

    private void setAndDescribe(String name, ConfigResource resource, String key, String value) {
        calls.record("set a key of " + name, () -> {
            alter(resource, AlterConfigOp.OpType.SET, key, value).get();
            Calls.await("the value of " + key, () -> config(resource, key).value().equals(value));
            return entry(config(resource, key)) + " " + config(resource, key).type();
        });
    }

    private void configs() {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
        var broker = new ConfigResource(ConfigResource.Type.BROKER, "1");
        setAndDescribe("a topic", topic, "max.message.bytes", "500000");
        setAndDescribe("a broker", broker, "message.max.bytes", "600000");
        setAndDescribe("all brokers", new ConfigResource(ConfigResource.Type.BROKER, ""), "log.retention.bytes", "700000");
        setAndDescribe("an absent topic", new ConfigResource(ConfigResource.Type.TOPIC, "absent"), "max.message.bytes", "1");
        calls.record("describe the synonyms of a key", () -> entry(config(topic, "max.message.bytes")));
        calls.record("delete a key", () -> alter(topic, AlterConfigOp.OpType.DELETE, "max.message.bytes", null));
        calls.record("append to a list", () -> alter(topic, AlterConfigOp.OpType.APPEND, "cleanup.policy", "compact"));
        calls.record("subtract from a list", () -> alter(topic, AlterConfigOp.OpType.SUBTRACT, "cleanup.policy", "compact"));
        calls.record("append to a number", () -> alter(topic, AlterConfigOp.OpType.APPEND, "retention.ms", "1"));
        calls.record("set an invalid value", () -> alter(topic, AlterConfigOp.OpType.SET, "retention.ms", "soon"));
        calls.record("set a null value", () -> alter(topic, AlterConfigOp.OpType.SET, "retention.ms", null));
        calls.record("set an unknown key", () -> alter(topic, AlterConfigOp.OpType.SET, "unknown", "1"));
        calls.record("set a static key", () -> alter(broker, AlterConfigOp.OpType.SET, "log.dirs", "elsewhere"));
        for (var type : List.of(ConfigResource.Type.TOPIC, ConfigResource.Type.BROKER, ConfigResource.Type.GROUP,
                ConfigResource.Type.CLIENT_METRICS, ConfigResource.Type.BROKER_LOGGER)) {
            calls.record("list config resources of type " + type, () -> {
                var resources = admin.listConfigResources(Set.of(type), new ListConfigResourcesOptions()).all().get();
                return resources.stream().anyMatch(resource -> Set.of("orders", "1").contains(resource.name()));
            });
            calls.record("describe the configuration of a " + type, () -> {
                var resource = new ConfigResource(type, type == ConfigResource.Type.TOPIC ? "orders" : "1");
                return admin.describeConfigs(List.of(resource)).all().thenApply(configs -> "ok");
            });
        }
    }

    private Object listOffset(TopicPartition partition, OffsetSpec spec, IsolationLevel isolation) {
        return admin.listOffsets(Map.of(partition, spec), new ListOffsetsOptions(isolation)).partitionResult(partition);
    }

    private Object deleteRecords(long offset) throws Exception {
        return admin.deleteRecords(Map.of(ORDERS, RecordsToDelete.beforeOffset(offset))).lowWatermarks().get(ORDERS).get().lowWatermark();
    }

    private void offsets() {
        calls.record("delete records", () -> deleteRecords(1));
        calls.record("delete records beyond the end", () -> deleteRecords(99));
        var specs = Map.of(
                "earliest", OffsetSpec.earliest(),
                "latest", OffsetSpec.latest(),
                "largest timestamp", OffsetSpec.maxTimestamp(),
                "earliest local", OffsetSpec.earliestLocal(),
                "latest tiered", OffsetSpec.latestTiered(),
                "earliest pending upload", OffsetSpec.earliestPendingUpload(),
                "timestamp", OffsetSpec.forTimestamp(2500),
                "future timestamp", OffsetSpec.forTimestamp(9000));
        specs.forEach((name, spec) -> calls.record("list offsets: " + name,
                () -> listOffset(ORDERS, spec, IsolationLevel.READ_UNCOMMITTED)));
    }

    private Object reassign(TopicPartition partition, List<Integer> replicas) {
        var target = Optional.ofNullable(replicas).map(NewPartitionReassignment::new);
        return admin.alterPartitionReassignments(Map.of(partition, target)).all();
    }

    private void replicas() {
        var replica = new TopicPartitionReplica("orders", 0, 1);
        for (var type : ElectionType.values()) {
            calls.record("elect " + type + " leaders", () -> {
                var errors = admin.electLeaders(type, Set.of(ORDERS, ABSENT)).partitions().get();
                return Calls.sorted(errors.entrySet(),
                        entry -> entry.getKey() + " " + entry.getValue().map(error -> error.getClass().getSimpleName()));
            });
            calls.record("elect all " + type + " leaders", () -> admin.electLeaders(type, null).partitions());
        }
        calls.record("reassign to the same broker", () -> reassign(ORDERS, List.of(1)));
        calls.record("reassign to an absent broker", () -> reassign(ORDERS, List.of(9)));
        calls.record("reassign an absent partition", () -> reassign(ABSENT, List.of(1)));
        calls.record("cancel no reassignment", () -> reassign(ORDERS, null));
        calls.record("list all reassignments", () -> admin.listPartitionReassignments().reassignments());
        calls.record("list named reassignments", () -> admin.listPartitionReassignments(Set.of(ORDERS, ABSENT)).reassignments());
        calls.record("describe log directories",
                () -> Calls.sorted(admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values(),
                directory -> directory.replicaInfos().get(ORDERS) + " capacity=" + directory.totalBytes().isPresent()));
        calls.record("describe a replica's directory",
                () -> admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica).getCurrentReplicaLogDir().endsWith("/data"));
        calls.record("move a replica to an absent directory", () -> admin.alterReplicaLogDirs(Map.of(replica, "/absent")).all());
    }

    private void cluster() {
        calls.record("describe the cluster", () -> {
            var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true).includeFencedBrokers(true));
            return cluster.controller().get().id() + " " + Calls.sorted(cluster.nodes().get(), node -> node.id() + " " + node.isFenced())
                    + " " + Calls.sorted(cluster.authorizedOperations().get(), operation -> operation);
        });
        calls.record("describe the quorum", () -> {
            var quorum = admin.describeMetadataQuorum().quorumInfo().get();
            return quorum.leaderId() + " " + Calls.sorted(quorum.voters(), voter -> voter.replicaId());
        });
        for (String feature : List.of("transaction.version", "group.version")) {
            calls.record("describe " + feature,
                    () -> String.valueOf(admin.describeFeatures().featureMetadata().get().finalizedFeatures().get(feature)));
        }
        calls.record("validate a feature update", () -> admin.updateFeatures(
                Map.of("group.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE)),
                        new UpdateFeaturesOptions().validateOnly(true)).all());
        calls.record("unregister an absent broker", () -> admin.unregisterBroker(9).all());
        calls.record("describe ACLs", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        calls.record("delete ACLs", () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all());
        calls.record("describe delegation tokens", () -> admin.describeDelegationToken().delegationTokens());
    }

    private KafkaFuture<Void> alterQuota(String user, String key, Double value) {
        var entity = new ClientQuotaEntity(Collections.singletonMap(ClientQuotaEntity.USER, user));
        return admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op(key, value))))).all();
    }

    private List<String> quotas(ClientQuotaFilter filter) throws Exception {
        return Calls.sorted(admin.describeClientQuotas(filter).entities().get().entrySet(), entry -> entry);
    }

    private void quotas() throws Exception {
        calls.record("set a user's quota", () -> alterQuota("ann", "producer_byte_rate", 1e9));
        calls.record("set the default quota", () -> alterQuota(null, "consumer_byte_rate", 2e9));
        calls.record("set an unknown quota", () -> alterQuota("ann", "unknown", 1.0));
        calls.record("set a negative quota", () -> alterQuota("ann", "producer_byte_rate", -1.0));
        Calls.await("the quotas", () -> quotas(ClientQuotaFilter.all()).size() == 2);
        var components = Map.of(
                "a user", ClientQuotaFilterComponent.ofEntity(ClientQuotaEntity.USER, "ann"),
                "the default user", ClientQuotaFilterComponent.ofDefaultEntity(ClientQuotaEntity.USER),
                "all users", ClientQuotaFilterComponent.ofEntityType(ClientQuotaEntity.USER),
                "an unknown type", ClientQuotaFilterComponent.ofEntityType("unknown"));
        components.forEach((name, component) -> calls.record("describe the quotas of " + name,
                () -> quotas(ClientQuotaFilter.containsOnly(List.of(component)))));
        calls.record("remove a quota", () -> alterQuota(null, "consumer_byte_rate", null));
    }

    private Object alterCredential(UserScramCredentialAlteration alteration) {
        return admin.alterUserScramCredentials(List.of(alteration)).all();
    }

    private void credentials() throws Exception {
        var mechanism = ScramMechanism.SCRAM_SHA_256;
        calls.record("add a credential",
                () -> alterCredential(new UserScramCredentialUpsertion("ann", new ScramCredentialInfo(mechanism, 4096), "secret")));
        calls.record("add a weak credential",
                () -> alterCredential(new UserScramCredentialUpsertion("bob", new ScramCredentialInfo(mechanism, 1), "secret")));
        Calls.await("the credential", () -> admin.describeUserScramCredentials().all().get().size() == 1);
        calls.record("describe all credentials", () -> admin.describeUserScramCredentials().all());
        calls.record("describe an absent credential", () -> admin.describeUserScramCredentials(List.of("bob")).description("bob"));
        calls.record("delete a credential", () -> alterCredential(new UserScramCredentialDeletion("ann", mechanism)));
        calls.record("delete an absent credential", () -> alterCredential(new UserScramCredentialDeletion("bob", mechanism)));
    }

    private Object transactionIds(ListTransactionsOptions options) throws Exception {
        return Calls.sorted(admin.listTransactions(options).all().get(), listing -> listing.transactionalId() + " " + listing.state());
    }

    private String transaction(String id) throws Exception {
        var transaction = admin.describeTransactions(List.of(id)).description(id).get();
        return transaction.state() + " " + transaction.topicPartitions() + " timeout=" + transaction.transactionTimeoutMs()
                + " epoch=" + transaction.producerEpoch() + " started=" + transaction.transactionStartTimeMs().isPresent();
    }

    private void transactions() throws Exception {
        try (var producer = calls.producer(Map.of("transactional.id", "writer"))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", 0, "key", "value")).get();
            calls.record("describe a transaction", () -> transaction("writer"));
            calls.record("describe an absent transaction", () -> transaction("absent"));
            calls.record("list transactions", () -> transactionIds(new ListTransactionsOptions()));
            calls.record("list transactions by state",
                    () -> transactionIds(new ListTransactionsOptions().filterStates(List.of(TransactionState.EMPTY))));
            for (String pattern : List.of("wri.*", "wri", "", "(")) {
                calls.record("list transactions by pattern \"" + pattern + "\"",
                        () -> transactionIds(new ListTransactionsOptions().filterOnTransactionalIdPattern(pattern)));
            }
            calls.record("describe producers",
                    () -> Calls.sorted(admin.describeProducers(List.of(ORDERS)).partitionResult(ORDERS).get().activeProducers(),
                    state -> state.lastSequence() + " " + state.currentTransactionStartOffset() + " " + state.coordinatorEpoch()));
            calls.record("list the last stable offset", () -> listOffset(ORDERS, OffsetSpec.latest(), IsolationLevel.READ_COMMITTED));
            calls.record("terminate a transaction", () -> admin.forceTerminateTransaction("writer").result());
            calls.record("commit a terminated transaction", () -> {
                producer.commitTransaction();
                return "committed";
            });
            calls.record("fence a new transactional id", () -> admin.fenceProducers(List.of("new")).epochId("new"));
        }
    }
}
