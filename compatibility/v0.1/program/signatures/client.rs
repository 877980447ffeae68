//! The public items of `tidemill_client`, one on each line. Compiled, never called.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::collections::HashMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tidemill_client::{
    Admin, AdminError, AlterOperation, BlockingAdmin, ClusterDescription, ConfigAlteration, ConfigDescription,
    ConfigEntry, ConfigResource, ConfigSource, CreateTopicsOptions, CreatedTopic, GroupDescription,
    GroupListing, GroupMember, HangingTransaction, ItemResults, LogDirDescription, NewPartitions, NewTopic,
    OffsetSpec, ProducerDescription, ReplicaSize, ResourceType, TransactionDescription, TransactionFilter,
    TransactionListing, BrokerMetadata, Metadata, PartitionMetadata, SharedConnections, TopicMetadata, Acks,
    AdminConfig, AssignorChoice, AutoOffsetReset, ConfigError, ConfigWarning, ConnectionConfig,
    ConsumerConfig, IsolationLevel, PartitionerChoice, ProducerConfig, Properties, WarningReason, CallError,
    AssignError, Assignor, BlockingConsumer, CommitError, ConsumedBatch, Consumer, CooperativeStickyAssignor,
    MemberAssignment, MemberSubscription, OffsetError, PollError, Polled, RangeAssignor, RebalanceListener,
    RoundRobinAssignor, StickyAssignor, SubscribeError, TypedRecord, TypedRecordError, TypedRecords,
    park_until, sleep, BlockingProducer, BorrowedRecord, Delivery, DeliveryError, Partitioner,
    PartitionerInput, Producer, RoundRobinPartitioner, RunRecord, SendError, StickyPartitioner,
    TransactionError, TransactionFailure, TypedProducer, murmur2_partition, ConsumerGroupMetadata, Header,
    OffsetAndMetadata, OffsetAndTimestamp, ProducerRecord, RecordMetadata, TopicPartition, BytesSerializer,
    Deserializer, LongSerializer, Nullable, SerializationError, Serializer, StringSerializer, ErrorCode,
    BatchError, Compression, HeaderRef, RecordIter, RecordRef,
};

fn blocking_admin_traits() where BlockingAdmin: Debug + Clone {}
fn blocking_admin_create_topics(this: &BlockingAdmin, topics: Vec<NewTopic>) { let _: Result<ItemResults<String, CreatedTopic>, AdminError> = this.create_topics(topics); }
fn blocking_admin_create_topics_with(this: &BlockingAdmin, topics: Vec<NewTopic>, options: CreateTopicsOptions) { let _: Result<ItemResults<String, CreatedTopic>, AdminError> = this.create_topics_with(topics, options); }
fn blocking_admin_delete_topics(this: &BlockingAdmin, names: &[&str]) { let _: Result<ItemResults<String, ()>, AdminError> = this.delete_topics(names); }
fn blocking_admin_list_topics(this: &BlockingAdmin) { let _: Result<Vec<TopicMetadata>, AdminError> = this.list_topics(); }
fn blocking_admin_describe_topics(this: &BlockingAdmin, names: &[&str]) { let _: Result<ItemResults<String, TopicMetadata>, AdminError> = this.describe_topics(names); }
fn blocking_admin_create_partitions(this: &BlockingAdmin, topics: &[(&str, NewPartitions)]) { let _: Result<ItemResults<String, ()>, AdminError> = this.create_partitions(topics); }
fn blocking_admin_delete_records(this: &BlockingAdmin, offsets: &BTreeMap<TopicPartition, i64>) { let _: Result<ItemResults<TopicPartition, i64>, AdminError> = this.delete_records(offsets); }
fn blocking_admin_describe_configs(this: &BlockingAdmin, resources: &[ConfigResource]) { let _: Result<ItemResults<ConfigResource, ConfigDescription>, AdminError> = this.describe_configs(resources); }
fn blocking_admin_incremental_alter_configs(this: &BlockingAdmin, alterations: &[(ConfigResource, Vec<ConfigAlteration>)]) { let _: Result<ItemResults<ConfigResource, ()>, AdminError> = this.incremental_alter_configs(alterations); }
fn blocking_admin_describe_cluster(this: &BlockingAdmin) { let _: Result<ClusterDescription, AdminError> = this.describe_cluster(); }
fn blocking_admin_describe_log_dirs(this: &BlockingAdmin, brokers: &[i32]) { let _: Result<ItemResults<i32, LogDirDescription>, AdminError> = this.describe_log_dirs(brokers); }
fn blocking_admin_list_groups(this: &BlockingAdmin) { let _: Result<Vec<GroupListing>, AdminError> = this.list_groups(); }
fn blocking_admin_describe_groups(this: &BlockingAdmin, groups: &[&str]) { let _: Result<ItemResults<String, GroupDescription>, AdminError> = this.describe_groups(groups); }
fn blocking_admin_delete_groups(this: &BlockingAdmin, groups: &[&str]) { let _: Result<ItemResults<String, ()>, AdminError> = this.delete_groups(groups); }
fn blocking_admin_list_group_offsets(this: &BlockingAdmin, group: &str, partitions: Option<&[TopicPartition]>) { let _: Result<BTreeMap<TopicPartition, OffsetAndMetadata>, AdminError> = this.list_group_offsets(group, partitions); }
fn blocking_admin_alter_group_offsets(this: &BlockingAdmin, group: &str, offsets: &BTreeMap<TopicPartition, OffsetAndMetadata>) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = this.alter_group_offsets(group, offsets); }
fn blocking_admin_delete_group_offsets(this: &BlockingAdmin, group: &str, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = this.delete_group_offsets(group, partitions); }
fn blocking_admin_list_offsets(this: &BlockingAdmin, wanted: &BTreeMap<TopicPartition, OffsetSpec>) { let _: Result<ItemResults<TopicPartition, Option<OffsetAndTimestamp>>, AdminError> = this.list_offsets(wanted); }
fn blocking_admin_list_transactions(this: &BlockingAdmin, filter: &TransactionFilter) { let _: Result<Vec<TransactionListing>, AdminError> = this.list_transactions(filter); }
fn blocking_admin_describe_transactions(this: &BlockingAdmin, transactional_ids: &[&str]) { let _: Result<ItemResults<String, TransactionDescription>, AdminError> = this.describe_transactions(transactional_ids); }
fn blocking_admin_fence_producers(this: &BlockingAdmin, transactional_ids: &[&str]) { let _: Result<ItemResults<String, (i64, i16)>, AdminError> = this.fence_producers(transactional_ids); }
fn blocking_admin_describe_producers(this: &BlockingAdmin, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, Vec<ProducerDescription>>, AdminError> = this.describe_producers(partitions); }
fn blocking_admin_abort_transaction(this: &BlockingAdmin, hanging: &HangingTransaction) { let _: Result<(), AdminError> = this.abort_transaction(hanging); }
fn cluster_description_traits() where ClusterDescription: Debug + Clone + PartialEq + Eq {}
fn cluster_description_literal(this: ClusterDescription) -> ClusterDescription { ClusterDescription { cluster_id: identity::<String>(this.cluster_id), controller_id: identity::<i32>(this.controller_id), brokers: identity::<Vec<BrokerMetadata>>(this.brokers) } }
fn log_dir_description_traits() where LogDirDescription: Debug + Clone + PartialEq + Eq {}
fn log_dir_description_literal(this: LogDirDescription) -> LogDirDescription { LogDirDescription { path: identity::<String>(this.path), total_bytes: identity::<i64>(this.total_bytes), usable_bytes: identity::<i64>(this.usable_bytes), replicas: identity::<Vec<ReplicaSize>>(this.replicas) } }
fn replica_size_traits() where ReplicaSize: Debug + Clone + PartialEq + Eq {}
fn replica_size_literal(this: ReplicaSize) -> ReplicaSize { ReplicaSize { partition: identity::<TopicPartition>(this.partition), size_bytes: identity::<i64>(this.size_bytes), offset_lag: identity::<i64>(this.offset_lag) } }
async fn admin_describe_cluster(this: &Admin) { let _: Result<ClusterDescription, AdminError> = this.describe_cluster().await; }
async fn admin_describe_log_dirs(this: &Admin, brokers: &[i32]) { let _: Result<ItemResults<i32, LogDirDescription>, AdminError> = this.describe_log_dirs(brokers).await; }
fn resource_type_traits() where ResourceType: Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + Hash {}
fn resource_type_variants(this: ResourceType) { match this { ResourceType::Topic => {} ResourceType::Broker => {} ResourceType::Group => {} ResourceType::Other(field0) => { let _: i8 = field0; } } }
fn config_resource_traits() where ConfigResource: Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash {}
fn config_resource_literal(this: ConfigResource) -> ConfigResource { ConfigResource { resource_type: identity::<ResourceType>(this.resource_type), name: identity::<String>(this.name) } }
fn config_resource_topic(name: impl Into<String>) { let _: ConfigResource = <ConfigResource>::topic(name); }
fn config_resource_broker(node_id: i32) { let _: ConfigResource = <ConfigResource>::broker(node_id); }
fn config_source_traits() where ConfigSource: Debug + Clone + Copy + PartialEq + Eq {}
fn config_source_variants(this: ConfigSource) { match this { ConfigSource::Topic => {} ConfigSource::DynamicBroker => {} ConfigSource::DynamicDefaultBroker => {} ConfigSource::StaticBroker => {} ConfigSource::Default => {} ConfigSource::Other(field0) => { let _: i8 = field0; } } }
fn config_entry_traits() where ConfigEntry: Debug + Clone + PartialEq + Eq {}
fn config_entry_literal(this: ConfigEntry) -> ConfigEntry { ConfigEntry { name: identity::<String>(this.name), value: identity::<Option<String>>(this.value), source: identity::<ConfigSource>(this.source), is_sensitive: identity::<bool>(this.is_sensitive), is_read_only: identity::<bool>(this.is_read_only), documentation: identity::<Option<String>>(this.documentation) } }
fn config_description_traits() where ConfigDescription: Debug + Clone + PartialEq + Eq {}
fn config_description_literal(this: ConfigDescription) -> ConfigDescription { ConfigDescription { entries: identity::<Vec<ConfigEntry>>(this.entries) } }
fn config_description_value(this: &ConfigDescription, name: &str) { let _: Option<&str> = this.value(name); }
fn alter_operation_traits() where AlterOperation: Debug + Clone + Copy + PartialEq + Eq {}
fn alter_operation_variants(this: AlterOperation) { match this { AlterOperation::Set => {} AlterOperation::Delete => {} AlterOperation::Append => {} AlterOperation::Subtract => {} } }
fn config_alteration_traits() where ConfigAlteration: Debug + Clone + PartialEq + Eq {}
fn config_alteration_literal(this: ConfigAlteration) -> ConfigAlteration { ConfigAlteration { name: identity::<String>(this.name), operation: identity::<AlterOperation>(this.operation), value: identity::<Option<String>>(this.value) } }
async fn admin_describe_configs(this: &Admin, resources: &[ConfigResource]) { let _: Result<ItemResults<ConfigResource, ConfigDescription>, AdminError> = this.describe_configs(resources).await; }
async fn admin_incremental_alter_configs(this: &Admin, alterations: &[(ConfigResource, Vec<ConfigAlteration>)]) { let _: Result<ItemResults<ConfigResource, ()>, AdminError> = this.incremental_alter_configs(alterations).await; }
fn admin_error_traits() where AdminError: Debug + Clone + Error {}
fn admin_error_variants(this: AdminError) { match this { AdminError::Refused { subject, code, message } => { let _: String = subject; let _: ErrorCode = code; let _: Option<String> = message; } AdminError::Call { subject, source } => { let _: String = subject; let _: CallError = source; } AdminError::Timeout { subject, timeout, last } => { let _: String = subject; let _: Duration = timeout; let _: String = last; } } }
fn admin_error_code(this: &AdminError) { let _: Option<ErrorCode> = this.code(); }
async fn admin_list_group_offsets(this: &Admin, group: &str, partitions: Option<&[TopicPartition]>) { let _: Result<BTreeMap<TopicPartition, OffsetAndMetadata>, AdminError> = this.list_group_offsets(group, partitions).await; }
async fn admin_alter_group_offsets(this: &Admin, group: &str, offsets: &BTreeMap<TopicPartition, OffsetAndMetadata>) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = this.alter_group_offsets(group, offsets).await; }
async fn admin_delete_group_offsets(this: &Admin, group: &str, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = this.delete_group_offsets(group, partitions).await; }
fn group_listing_traits() where GroupListing: Debug + Clone + PartialEq + Eq {}
fn group_listing_literal(this: GroupListing) -> GroupListing { GroupListing { group_id: identity::<String>(this.group_id), protocol_type: identity::<String>(this.protocol_type), state: identity::<String>(this.state), group_type: identity::<String>(this.group_type) } }
fn group_description_traits() where GroupDescription: Debug + Clone + PartialEq + Eq {}
fn group_description_literal(this: GroupDescription) -> GroupDescription { GroupDescription { group_id: identity::<String>(this.group_id), state: identity::<String>(this.state), protocol_type: identity::<String>(this.protocol_type), assignor: identity::<String>(this.assignor), members: identity::<Vec<GroupMember>>(this.members) } }
fn group_member_traits() where GroupMember: Debug + Clone + PartialEq + Eq {}
fn group_member_literal(this: GroupMember) -> GroupMember { GroupMember { member_id: identity::<String>(this.member_id), group_instance_id: identity::<Option<String>>(this.group_instance_id), client_id: identity::<String>(this.client_id), client_host: identity::<String>(this.client_host), assignment: identity::<Vec<TopicPartition>>(this.assignment), assignment_bytes: identity::<Bytes>(this.assignment_bytes) } }
async fn admin_list_groups(this: &Admin) { let _: Result<Vec<GroupListing>, AdminError> = this.list_groups().await; }
async fn admin_describe_groups(this: &Admin, groups: &[&str]) { let _: Result<ItemResults<String, GroupDescription>, AdminError> = this.describe_groups(groups).await; }
async fn admin_delete_groups(this: &Admin, groups: &[&str]) { let _: Result<ItemResults<String, ()>, AdminError> = this.delete_groups(groups).await; }
fn admin_traits() where Admin: Debug + Clone {}
fn admin_connect(config: AdminConfig) { let _: Result<Admin, ConfigError> = <Admin>::connect(config); }
fn admin_blocking(this: &Admin) { let _: BlockingAdmin = this.blocking(); }
fn offset_spec_traits() where OffsetSpec: Debug + Clone + Copy + PartialEq + Eq {}
fn offset_spec_variants(this: OffsetSpec) { match this { OffsetSpec::Earliest => {} OffsetSpec::Latest => {} OffsetSpec::MaxTimestamp => {} OffsetSpec::AtOrAfter(field0) => { let _: i64 = field0; } } }
async fn admin_list_offsets(this: &Admin, wanted: &BTreeMap<TopicPartition, OffsetSpec>) { let _: Result<ItemResults<TopicPartition, Option<OffsetAndTimestamp>>, AdminError> = this.list_offsets(wanted).await; }
fn new_topic_traits() where NewTopic: Debug + Clone + PartialEq + Eq {}
fn new_topic_literal(this: NewTopic) -> NewTopic { NewTopic { name: identity::<String>(this.name), partitions: identity::<i32>(this.partitions), replication_factor: identity::<i16>(this.replication_factor), assignments: identity::<BTreeMap<i32, Vec<i32>>>(this.assignments), configs: identity::<BTreeMap<String, String>>(this.configs) } }
fn new_topic_new(name: impl Into<String>, partitions: i32) { let _: NewTopic = <NewTopic>::new(name, partitions); }
fn new_topic_replication_factor(this: NewTopic, replication_factor: i16) { let _: NewTopic = this.replication_factor(replication_factor); }
fn new_topic_config(this: NewTopic, key: impl Into<String>, value: impl Into<String>) { let _: NewTopic = this.config(key, value); }
fn create_topics_options_traits() where CreateTopicsOptions: Debug + Clone + Copy + Default + PartialEq + Eq {}
fn create_topics_options_literal(this: CreateTopicsOptions) -> CreateTopicsOptions { CreateTopicsOptions { validate_only: identity::<bool>(this.validate_only) } }
fn created_topic_traits() where CreatedTopic: Debug + Clone + PartialEq + Eq {}
fn created_topic_literal(this: CreatedTopic) -> CreatedTopic { CreatedTopic { id: identity::<_>(this.id), partitions: identity::<i32>(this.partitions), replication_factor: identity::<i16>(this.replication_factor) } }
fn new_partitions_traits() where NewPartitions: Debug + Clone + PartialEq + Eq {}
fn new_partitions_literal(this: NewPartitions) -> NewPartitions { NewPartitions { total: identity::<i32>(this.total), assignments: identity::<Vec<Vec<i32>>>(this.assignments) } }
async fn admin_create_topics(this: &Admin, topics: Vec<NewTopic>) { let _: Result<ItemResults<String, CreatedTopic>, AdminError> = this.create_topics(topics).await; }
async fn admin_create_topics_with(this: &Admin, topics: Vec<NewTopic>, options: CreateTopicsOptions) { let _: Result<ItemResults<String, CreatedTopic>, AdminError> = this.create_topics_with(topics, options).await; }
async fn admin_delete_topics(this: &Admin, names: &[&str]) { let _: Result<ItemResults<String, ()>, AdminError> = this.delete_topics(names).await; }
async fn admin_list_topics(this: &Admin) { let _: Result<Vec<TopicMetadata>, AdminError> = this.list_topics().await; }
async fn admin_describe_topics(this: &Admin, names: &[&str]) { let _: Result<ItemResults<String, TopicMetadata>, AdminError> = this.describe_topics(names).await; }
async fn admin_create_partitions(this: &Admin, topics: &[(&str, NewPartitions)]) { let _: Result<ItemResults<String, ()>, AdminError> = this.create_partitions(topics).await; }
async fn admin_delete_records(this: &Admin, offsets: &BTreeMap<TopicPartition, i64>) { let _: Result<ItemResults<TopicPartition, i64>, AdminError> = this.delete_records(offsets).await; }
fn transaction_filter_traits() where TransactionFilter: Debug + Clone + Default + PartialEq + Eq {}
fn transaction_filter_literal(this: TransactionFilter) -> TransactionFilter { TransactionFilter { states: identity::<Vec<String>>(this.states), producer_ids: identity::<Vec<i64>>(this.producer_ids), longer_than: identity::<Option<Duration>>(this.longer_than) } }
fn transaction_listing_traits() where TransactionListing: Debug + Clone + PartialEq + Eq {}
fn transaction_listing_literal(this: TransactionListing) -> TransactionListing { TransactionListing { transactional_id: identity::<String>(this.transactional_id), producer_id: identity::<i64>(this.producer_id), state: identity::<String>(this.state) } }
fn transaction_description_traits() where TransactionDescription: Debug + Clone + PartialEq + Eq {}
fn transaction_description_literal(this: TransactionDescription) -> TransactionDescription { TransactionDescription { state: identity::<String>(this.state), producer_id: identity::<i64>(this.producer_id), producer_epoch: identity::<i16>(this.producer_epoch), timeout: identity::<Duration>(this.timeout), start_time_ms: identity::<Option<i64>>(this.start_time_ms), partitions: identity::<Vec<TopicPartition>>(this.partitions) } }
fn producer_description_traits() where ProducerDescription: Debug + Clone + PartialEq + Eq {}
fn producer_description_literal(this: ProducerDescription) -> ProducerDescription { ProducerDescription { producer_id: identity::<i64>(this.producer_id), producer_epoch: identity::<i32>(this.producer_epoch), last_sequence: identity::<i32>(this.last_sequence), last_timestamp: identity::<i64>(this.last_timestamp), coordinator_epoch: identity::<Option<i32>>(this.coordinator_epoch), transaction_start_offset: identity::<Option<i64>>(this.transaction_start_offset) } }
fn hanging_transaction_traits() where HangingTransaction: Debug + Clone + PartialEq + Eq {}
fn hanging_transaction_literal(this: HangingTransaction) -> HangingTransaction { HangingTransaction { partition: identity::<TopicPartition>(this.partition), producer_id: identity::<i64>(this.producer_id), producer_epoch: identity::<i16>(this.producer_epoch), coordinator_epoch: identity::<i32>(this.coordinator_epoch) } }
async fn admin_list_transactions(this: &Admin, filter: &TransactionFilter) { let _: Result<Vec<TransactionListing>, AdminError> = this.list_transactions(filter).await; }
async fn admin_describe_transactions(this: &Admin, transactional_ids: &[&str]) { let _: Result<ItemResults<String, TransactionDescription>, AdminError> = this.describe_transactions(transactional_ids).await; }
async fn admin_fence_producers(this: &Admin, transactional_ids: &[&str]) { let _: Result<ItemResults<String, (i64, i16)>, AdminError> = this.fence_producers(transactional_ids).await; }
async fn admin_describe_producers(this: &Admin, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, Vec<ProducerDescription>>, AdminError> = this.describe_producers(partitions).await; }
async fn admin_abort_transaction(this: &Admin, hanging: &HangingTransaction) { let _: Result<(), AdminError> = this.abort_transaction(hanging).await; }
fn broker_metadata_traits() where BrokerMetadata: Debug + Clone + PartialEq + Eq {}
fn broker_metadata_literal(this: BrokerMetadata) -> BrokerMetadata { BrokerMetadata { node_id: identity::<i32>(this.node_id), host: identity::<String>(this.host), port: identity::<u16>(this.port), rack: identity::<Option<String>>(this.rack) } }
fn partition_metadata_traits() where PartitionMetadata: Debug + Clone + PartialEq + Eq {}
fn partition_metadata_literal(this: PartitionMetadata) -> PartitionMetadata { PartitionMetadata { partition: identity::<i32>(this.partition), leader: identity::<Option<i32>>(this.leader), leader_epoch: identity::<i32>(this.leader_epoch), replicas: identity::<Vec<i32>>(this.replicas), in_sync_replicas: identity::<Vec<i32>>(this.in_sync_replicas), offline_replicas: identity::<Vec<i32>>(this.offline_replicas) } }
fn topic_metadata_traits() where TopicMetadata: Debug + Clone + PartialEq + Eq {}
fn topic_metadata_literal(this: TopicMetadata) -> TopicMetadata { TopicMetadata { name: identity::<Arc<str>>(this.name), id: identity::<_>(this.id), is_internal: identity::<bool>(this.is_internal), error: identity::<Option<ErrorCode>>(this.error), partitions: identity::<Vec<PartitionMetadata>>(this.partitions) } }
fn topic_metadata_partition(this: &TopicMetadata, partition: i32) { let _: Option<&PartitionMetadata> = this.partition(partition); }
fn metadata_traits() where Metadata: Debug + Clone + Default {}
fn metadata_fields(this: Metadata) { let _: Option<String> = this.cluster_id; let _: i32 = this.controller_id; let _: BTreeMap<i32, BrokerMetadata> = this.brokers; let _: HashMap<Arc<str>, TopicMetadata> = this.topics; }
fn metadata_partition(this: &Metadata, topic: &str, partition: i32) { let _: Option<&PartitionMetadata> = this.partition(topic, partition); }
fn metadata_topic_id(this: &Metadata, topic: &str) { let _: _ = this.topic_id(topic); }
fn shared_connections_traits() where SharedConnections: Debug + Clone + Default {}
fn admin_config_traits() where AdminConfig: Debug + Clone {}
fn admin_config_literal(this: AdminConfig) -> AdminConfig { AdminConfig { connection: identity::<ConnectionConfig>(this.connection), api_timeout: identity::<Duration>(this.api_timeout), warnings: identity::<Vec<ConfigWarning>>(this.warnings) } }
fn admin_config_new(bootstrap: &str) { let _: AdminConfig = <AdminConfig>::new(bootstrap); }
fn admin_config_from_properties(properties: &Properties) { let _: Result<AdminConfig, ConfigError> = <AdminConfig>::from_properties(properties); }
fn connection_config_traits() where ConnectionConfig: Debug + Clone + PartialEq + Eq {}
fn connection_config_literal(this: ConnectionConfig) -> ConnectionConfig { ConnectionConfig { bootstrap_servers: identity::<Vec<String>>(this.bootstrap_servers), client_id: identity::<String>(this.client_id), request_timeout: identity::<Duration>(this.request_timeout), reconnect_backoff: identity::<Duration>(this.reconnect_backoff), reconnect_backoff_max: identity::<Duration>(this.reconnect_backoff_max), retry_backoff: identity::<Duration>(this.retry_backoff), retry_backoff_max: identity::<Duration>(this.retry_backoff_max), connection_setup_timeout: identity::<Duration>(this.connection_setup_timeout), connections_max_idle: identity::<Duration>(this.connections_max_idle), metadata_max_age: identity::<Duration>(this.metadata_max_age), max_response_bytes: identity::<u32>(this.max_response_bytes), shared: identity::<Option<SharedConnections>>(this.shared) } }
fn connection_config_new(bootstrap: &str) { let _: ConnectionConfig = <ConnectionConfig>::new(bootstrap); }
fn auto_offset_reset_traits() where AutoOffsetReset: Debug + Clone + Copy + PartialEq + Eq {}
fn auto_offset_reset_variants(this: AutoOffsetReset) { match this { AutoOffsetReset::Earliest => {} AutoOffsetReset::Latest => {} AutoOffsetReset::ByDuration(field0) => { let _: Duration = field0; } AutoOffsetReset::None => {} } }
fn isolation_level_traits() where IsolationLevel: Debug + Clone + Copy + PartialEq + Eq {}
fn isolation_level_variants(this: IsolationLevel) { match this { IsolationLevel::ReadUncommitted => {} IsolationLevel::ReadCommitted => {} } }
fn assignor_choice_traits() where AssignorChoice: Debug + Clone + Copy + PartialEq + Eq {}
fn assignor_choice_variants(this: AssignorChoice) { match this { AssignorChoice::Range => {} AssignorChoice::RoundRobin => {} AssignorChoice::Sticky => {} AssignorChoice::CooperativeSticky => {} } }
fn consumer_config_traits() where ConsumerConfig: Debug + Clone {}
fn consumer_config_literal(this: ConsumerConfig) -> ConsumerConfig { ConsumerConfig { connection: identity::<ConnectionConfig>(this.connection), group_id: identity::<Option<String>>(this.group_id), group_instance_id: identity::<Option<String>>(this.group_instance_id), assignors: identity::<Vec<AssignorChoice>>(this.assignors), auto_offset_reset: identity::<AutoOffsetReset>(this.auto_offset_reset), enable_auto_commit: identity::<bool>(this.enable_auto_commit), auto_commit_interval: identity::<Duration>(this.auto_commit_interval), isolation_level: identity::<IsolationLevel>(this.isolation_level), fetch_min_bytes: identity::<u32>(this.fetch_min_bytes), fetch_max_bytes: identity::<u32>(this.fetch_max_bytes), fetch_max_wait: identity::<Duration>(this.fetch_max_wait), max_partition_fetch_bytes: identity::<u32>(this.max_partition_fetch_bytes), fetch_buffer_bytes: identity::<u64>(this.fetch_buffer_bytes), max_poll_records: identity::<u32>(this.max_poll_records), max_poll_interval: identity::<Duration>(this.max_poll_interval), session_timeout: identity::<Duration>(this.session_timeout), heartbeat_interval: identity::<Duration>(this.heartbeat_interval), check_crcs: identity::<bool>(this.check_crcs), api_timeout: identity::<Duration>(this.api_timeout), allow_auto_create_topics: identity::<bool>(this.allow_auto_create_topics), exclude_internal_topics: identity::<bool>(this.exclude_internal_topics), warnings: identity::<Vec<ConfigWarning>>(this.warnings) } }
fn consumer_config_new(bootstrap: &str) { let _: ConsumerConfig = <ConsumerConfig>::new(bootstrap); }
fn consumer_config_from_properties(properties: &Properties) { let _: Result<ConsumerConfig, ConfigError> = <ConsumerConfig>::from_properties(properties); }
fn acks_traits() where Acks: Debug + Clone + Copy + PartialEq + Eq {}
fn acks_variants(this: Acks) { match this { Acks::None => {} Acks::Leader => {} Acks::All => {} } }
fn acks_wire_value(this: Acks) { let _: i16 = this.wire_value(); }
fn partitioner_choice_traits() where PartitionerChoice: Debug + Clone + Copy + PartialEq + Eq {}
fn partitioner_choice_variants(this: PartitionerChoice) { match this { PartitionerChoice::Default => {} PartitionerChoice::RoundRobin => {} PartitionerChoice::UniformSticky => {} } }
fn producer_config_traits() where ProducerConfig: Debug + Clone {}
fn producer_config_fields(this: ProducerConfig) { let _: ConnectionConfig = this.connection; let _: Acks = this.acks; let _: bool = this.enable_idempotence; let _: u32 = this.batch_size; let _: Duration = this.linger; let _: u64 = this.buffer_memory; let _: Duration = this.max_block; let _: u32 = this.max_request_size; let _: u32 = this.max_in_flight; let _: Duration = this.delivery_timeout; let _: u32 = this.retries; let _: Compression = this.compression; let _: Option<i32> = this.compression_level; let _: PartitionerChoice = this.partitioner; let _: bool = this.partitioner_ignore_keys; let _: Option<String> = this.transactional_id; let _: Duration = this.transaction_timeout; let _: Vec<ConfigWarning> = this.warnings; }
fn producer_config_new(bootstrap: &str) { let _: ProducerConfig = <ProducerConfig>::new(bootstrap); }
fn producer_config_from_properties(properties: &Properties) { let _: Result<ProducerConfig, ConfigError> = <ProducerConfig>::from_properties(properties); }
fn config_error_traits() where ConfigError: Debug + Clone + PartialEq + Eq + Error {}
fn config_error_variants(this: ConfigError) { match this { ConfigError::Missing { key } => { let _: &'static str = key; } ConfigError::Invalid { key, value, expected } => { let _: String = key; let _: String = value; let _: String = expected; } ConfigError::Conflict { key, conflict } => { let _: &'static str = key; let _: String = conflict; } ConfigError::Runtime { reason } => { let _: String = reason; } } }
fn warning_reason_traits() where WarningReason: Debug + Clone + Copy + PartialEq + Eq {}
fn warning_reason_variants(this: WarningReason) { match this { WarningReason::Unknown => {} WarningReason::NoEffect => {} } }
fn config_warning_traits() where ConfigWarning: Debug + Clone + PartialEq + Eq {}
fn config_warning_literal(this: ConfigWarning) -> ConfigWarning { ConfigWarning { key: identity::<String>(this.key), reason: identity::<WarningReason>(this.reason) } }
fn call_error_traits() where CallError: Debug + Clone + Error {}
fn call_error_variants(this: CallError) { match this { CallError::Connect { address, reason } => { let _: String = address; let _: String = reason; } CallError::Disconnected { address, api } => { let _: String = address; let _: _ = api; } CallError::Timeout { address, api, timeout } => { let _: String = address; let _: _ = api; let _: Duration = timeout; } CallError::Unsupported { address, api } => { let _: String = address; let _: _ = api; } CallError::Encode { api, source } => { let _: _ = api; let _: _ = source; } CallError::Decode { address, api, source } => { let _: String = address; let _: _ = api; let _: _ = source; } CallError::UnknownNode { node_id } => { let _: i32 = node_id; } CallError::NoBroker { last } => { let _: String = last; } } }
fn cooperative_sticky_assignor_traits() where CooperativeStickyAssignor: Debug + Clone + Copy + Default {}
fn cooperative_sticky_assignor_literal() -> CooperativeStickyAssignor { CooperativeStickyAssignor }
fn member_subscription_traits() where MemberSubscription: Debug + Clone + PartialEq + Eq + Default {}
fn member_subscription_literal(this: MemberSubscription) -> MemberSubscription { MemberSubscription { member_id: identity::<String>(this.member_id), group_instance_id: identity::<Option<String>>(this.group_instance_id), topics: identity::<Vec<Arc<str>>>(this.topics), owned: identity::<Vec<TopicPartition>>(this.owned), generation: identity::<i32>(this.generation), user_data: identity::<Option<Bytes>>(this.user_data) } }
fn member_subscription_order(this: &MemberSubscription) { let _: (bool, &str) = this.order(); }
fn member_assignment_traits() where MemberAssignment: Debug + Clone + PartialEq + Eq + Default {}
fn member_assignment_literal(this: MemberAssignment) -> MemberAssignment { MemberAssignment { partitions: identity::<Vec<TopicPartition>>(this.partitions), user_data: identity::<Option<Bytes>>(this.user_data) } }
fn assign_error_traits() where AssignError: Debug + Clone + PartialEq + Eq + Error {}
fn assign_error_literal(this: AssignError) -> AssignError { AssignError { reason: identity::<String>(this.reason) } }
#[derive(Debug)] struct MinimalAssignor; impl Assignor for MinimalAssignor { fn name(&self) -> &str { unreachable!() } fn assign(&self, metadata: &Metadata, members: &[MemberSubscription]) -> Result<BTreeMap<String, MemberAssignment>, AssignError> { unreachable!() } }
#[derive(Debug)] struct FullAssignor; impl Assignor for FullAssignor { fn name(&self) -> &str { unreachable!() } fn protocol_type(&self) -> &str { unreachable!() } fn is_cooperative(&self) -> bool { unreachable!() } fn user_data(&self, _topics: &BTreeSet<Arc<str>>) -> Option<Bytes> { unreachable!() } fn assign(&self, metadata: &Metadata, members: &[MemberSubscription]) -> Result<BTreeMap<String, MemberAssignment>, AssignError> { unreachable!() } fn on_assignment(&self, _assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) { unreachable!() } }
fn range_assignor_traits() where RangeAssignor: Debug + Clone + Copy + Default {}
fn range_assignor_literal() -> RangeAssignor { RangeAssignor }
fn round_robin_assignor_traits() where RoundRobinAssignor: Debug + Clone + Copy + Default {}
fn round_robin_assignor_literal() -> RoundRobinAssignor { RoundRobinAssignor }
fn sticky_assignor_traits() where StickyAssignor: Debug + Default {}
fn blocking_consumer_traits() where BlockingConsumer: Debug + Clone {}
fn blocking_consumer_poll(this: &BlockingConsumer, timeout: Duration) { let _: Result<Polled, PollError> = this.poll(timeout); }
fn blocking_consumer_commit_sync(this: &BlockingConsumer, offsets: Option<BTreeMap<TopicPartition, OffsetAndMetadata>>) { let _: Result<(), CommitError> = this.commit_sync(offsets); }
fn blocking_consumer_position(this: &BlockingConsumer, partition: &TopicPartition) { let _: Result<i64, OffsetError> = this.position(partition); }
fn blocking_consumer_committed(this: &BlockingConsumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, OffsetAndMetadata>, OffsetError> = this.committed(partitions); }
fn blocking_consumer_offsets_for_times(this: &BlockingConsumer, timestamps: &BTreeMap<TopicPartition, i64>) { let _: Result<BTreeMap<TopicPartition, OffsetAndTimestamp>, OffsetError> = this.offsets_for_times(timestamps); }
fn blocking_consumer_beginning_offsets(this: &BlockingConsumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, i64>, OffsetError> = this.beginning_offsets(partitions); }
fn blocking_consumer_end_offsets(this: &BlockingConsumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, i64>, OffsetError> = this.end_offsets(partitions); }
fn blocking_consumer_unsubscribe(this: &BlockingConsumer) { let _: () = this.unsubscribe(); }
fn blocking_consumer_close_and_leave(this: &BlockingConsumer, timeout: Duration) { let _: () = this.close_and_leave(timeout); }
fn blocking_consumer_close(this: &BlockingConsumer, timeout: Duration) { let _: () = this.close(timeout); }
async fn consumer_commit_sync(this: &Consumer, offsets: Option<BTreeMap<TopicPartition, OffsetAndMetadata>>) { let _: Result<(), CommitError> = this.commit_sync(offsets).await; }
fn consumer_commit_async(this: &Consumer, offsets: Option<BTreeMap<TopicPartition, OffsetAndMetadata>>, done: impl FnOnce(Result<(), CommitError>) + Send + 'static) { let _: () = this.commit_async(offsets, done); }
fn poll_error_traits() where PollError: Debug + Error {}
fn poll_error_variants(this: PollError) { match this { PollError::OffsetOutOfRange { partition, offset } => { let _: TopicPartition = partition; let _: i64 = offset; } PollError::NoOffset { partition } => { let _: TopicPartition = partition; } PollError::Truncated { partition, offset, end_offset } => { let _: TopicPartition = partition; let _: i64 = offset; let _: i64 = end_offset; } PollError::Corrupt { partition, offset, source } => { let _: TopicPartition = partition; let _: i64 = offset; let _: BatchError = source; } PollError::Refused { partition, code } => { let _: TopicPartition = partition; let _: ErrorCode = code; } PollError::Group { group_id, code } => { let _: String = group_id; let _: ErrorCode = code; } PollError::Assignor { group_id, reason } => { let _: String = group_id; let _: String = reason; } PollError::NothingToPoll => {} PollError::Closed => {} } }
fn subscribe_error_traits() where SubscribeError: Debug + Clone + PartialEq + Eq + Error {}
fn subscribe_error_variants(this: SubscribeError) { match this { SubscribeError::NoGroup => {} SubscribeError::Subscribed => {} SubscribeError::Assigned => {} SubscribeError::Pattern { pattern, reason } => { let _: String = pattern; let _: String = reason; } SubscribeError::Closed => {} } }
fn offset_error_traits() where OffsetError: Debug + Clone + Error {}
fn offset_error_variants(this: OffsetError) { match this { OffsetError::NotAssigned { partition } => { let _: TopicPartition = partition; } OffsetError::Negative { partition, offset } => { let _: TopicPartition = partition; let _: i64 = offset; } OffsetError::Refused { partition, code } => { let _: TopicPartition = partition; let _: ErrorCode = code; } OffsetError::Timeout { timeout, last } => { let _: Duration = timeout; let _: String = last; } OffsetError::Call { source } => { let _: CallError = source; } OffsetError::NoGroup => {} } }
fn commit_error_traits() where CommitError: Debug + Clone + Error {}
fn commit_error_variants(this: CommitError) { match this { CommitError::Fenced { group_id, code } => { let _: String = group_id; let _: ErrorCode = code; } CommitError::Rebalancing { group_id } => { let _: String = group_id; } CommitError::Refused { partition, code } => { let _: TopicPartition = partition; let _: ErrorCode = code; } CommitError::Timeout { timeout, last } => { let _: Duration = timeout; let _: String = last; } CommitError::Call { source } => { let _: CallError = source; } CommitError::NoGroup => {} } }
fn consumer_traits() where Consumer: Debug + Clone {}
fn consumer_connect(config: ConsumerConfig) { let _: Result<Consumer, ConfigError> = <Consumer>::connect(config); }
fn consumer_connect_with_assignors(config: ConsumerConfig, assignors: Vec<Arc<dyn Assignor>>) { let _: Result<Consumer, ConfigError> = <Consumer>::connect_with_assignors(config, assignors); }
fn consumer_blocking(this: &Consumer) { let _: BlockingConsumer = this.blocking(); }
fn consumer_assign(this: &Consumer, partitions: Vec<TopicPartition>) { let _: Result<(), SubscribeError> = this.assign(partitions); }
async fn consumer_poll(this: &Consumer, timeout: Duration) { let _: Result<Polled, PollError> = this.poll(timeout).await; }
async fn consumer_close_and_leave(this: &Consumer, timeout: Duration) { let _: () = this.close_and_leave(timeout).await; }
async fn consumer_close(this: &Consumer, timeout: Duration) { let _: () = this.close(timeout).await; }
#[derive(Debug)] struct MinimalRebalanceListener; impl RebalanceListener for MinimalRebalanceListener {  }
#[derive(Debug)] struct FullRebalanceListener; impl RebalanceListener for FullRebalanceListener { fn on_assigned(&self, _consumer: &BlockingConsumer, _partitions: &[TopicPartition]) { unreachable!() } fn on_revoked(&self, _consumer: &BlockingConsumer, _partitions: &[TopicPartition]) { unreachable!() } fn on_lost(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) { unreachable!() } }
async fn consumer_position(this: &Consumer, partition: &TopicPartition) { let _: Result<i64, OffsetError> = this.position(partition).await; }
async fn consumer_committed(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, OffsetAndMetadata>, OffsetError> = this.committed(partitions).await; }
async fn consumer_offsets_for_times(this: &Consumer, timestamps: &BTreeMap<TopicPartition, i64>) { let _: Result<BTreeMap<TopicPartition, OffsetAndTimestamp>, OffsetError> = this.offsets_for_times(timestamps).await; }
async fn consumer_beginning_offsets(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, i64>, OffsetError> = this.beginning_offsets(partitions).await; }
async fn consumer_end_offsets(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<BTreeMap<TopicPartition, i64>, OffsetError> = this.end_offsets(partitions).await; }
fn consumer_lag(this: &Consumer, partition: &TopicPartition) { let _: Option<i64> = this.lag(partition); }
fn consumed_batch_traits() where ConsumedBatch: Debug + Clone {}
fn consumed_batch_topic(this: &ConsumedBatch) { let _: &Arc<str> = this.topic(); }
fn consumed_batch_partition(this: &ConsumedBatch) { let _: i32 = this.partition(); }
fn consumed_batch_topic_partition(this: &ConsumedBatch) { let _: &TopicPartition = this.topic_partition(); }
fn consumed_batch_len(this: &ConsumedBatch) { let _: usize = this.len(); }
fn consumed_batch_is_empty(this: &ConsumedBatch) { let _: bool = this.is_empty(); }
fn consumed_batch_next_offset(this: &ConsumedBatch) { let _: i64 = this.next_offset(); }
fn consumed_batch_last_offset(this: &ConsumedBatch) { let _: i64 = this.last_offset(); }
fn consumed_batch_high_watermark(this: &ConsumedBatch) { let _: i64 = this.high_watermark(); }
fn consumed_batch_leader_epoch(this: &ConsumedBatch) { let _: i32 = this.leader_epoch(); }
fn consumed_batch_records(this: &ConsumedBatch) { let _: RecordIter<'_> = this.records(); }
fn consumed_batch_payload(this: &ConsumedBatch) { let _: &Bytes = this.payload(); }
fn polled_traits() where Polled: Debug + Clone + Default {}
fn polled_batches(this: &Polled) { let _: std::slice::Iter<'_, ConsumedBatch> = this.batches(); }
fn polled_into_batches(this: Polled) { let _: Vec<ConsumedBatch> = this.into_batches(); }
fn polled_record_count(this: &Polled) { let _: usize = this.record_count(); }
fn polled_is_empty(this: &Polled) { let _: bool = this.is_empty(); }
fn consumer_assignment(this: &Consumer) { let _: Vec<TopicPartition> = this.assignment(); }
fn consumer_seek(this: &Consumer, partition: &TopicPartition, offset: i64) { let _: Result<(), OffsetError> = this.seek(partition, offset); }
fn consumer_seek_with(this: &Consumer, partition: &TopicPartition, position: &OffsetAndMetadata) { let _: Result<(), OffsetError> = this.seek_with(partition, position); }
fn consumer_seek_to_beginning(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<(), OffsetError> = this.seek_to_beginning(partitions); }
fn consumer_seek_to_end(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<(), OffsetError> = this.seek_to_end(partitions); }
fn consumer_pause(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<(), OffsetError> = this.pause(partitions); }
fn consumer_resume(this: &Consumer, partitions: &[TopicPartition]) { let _: Result<(), OffsetError> = this.resume(partitions); }
fn consumer_paused(this: &Consumer) { let _: Vec<TopicPartition> = this.paused(); }
fn consumer_group_metadata(this: &Consumer) { let _: Option<ConsumerGroupMetadata> = this.group_metadata(); }
fn consumer_subscribe(this: &Consumer, topics: &[&str]) { let _: Result<(), SubscribeError> = this.subscribe(topics); }
fn consumer_subscribe_with(this: &Consumer, topics: &[&str], listener: Arc<dyn RebalanceListener>) { let _: Result<(), SubscribeError> = this.subscribe_with(topics, listener); }
fn consumer_subscribe_pattern(this: &Consumer, pattern: &str) { let _: Result<(), SubscribeError> = this.subscribe_pattern(pattern); }
fn consumer_subscribe_pattern_with(this: &Consumer, pattern: &str, listener: Arc<dyn RebalanceListener>) { let _: Result<(), SubscribeError> = this.subscribe_pattern_with(pattern, listener); }
async fn consumer_unsubscribe(this: &Consumer) { let _: () = this.unsubscribe().await; }
fn consumer_subscription(this: &Consumer) { let _: BTreeSet<Arc<str>> = this.subscription(); }
fn consumer_unconfirmed_for(this: &Consumer) { let _: Option<Duration> = this.unconfirmed_for(); }
fn consumer_enforce_rebalance(this: &Consumer) { let _: () = this.enforce_rebalance(); }
fn typed_record_literal<K, V>(this: TypedRecord<K, V>) -> TypedRecord<K, V> { TypedRecord { offset: identity::<i64>(this.offset), timestamp: identity::<i64>(this.timestamp), key: identity::<K>(this.key), value: identity::<V>(this.value) } }
fn typed_record_error_traits() where TypedRecordError: Debug + Error {}
fn typed_record_error_variants(this: TypedRecordError) { match this { TypedRecordError::Batch { source } => { let _: BatchError = source; } TypedRecordError::Deserialise { offset, source } => { let _: i64 = offset; let _: SerializationError = source; } } }
fn consumed_batch_typed<'a, K, V>(this: &'a ConsumedBatch, keys: &'a dyn Deserializer<K>, values: &'a dyn Deserializer<V>) { let _: TypedRecords<'a, K, V> = this.typed::<K, V>(keys, values); }
async fn call_sleep(duration: Duration) { let _: () = sleep(duration).await; }
fn call_park_until<F: Future>(future: F) { let _: F::Output = park_until::<F>(future); }
fn blocking_producer_traits() where BlockingProducer: Debug + Clone {}
fn blocking_producer_send(this: &BlockingProducer, record: ProducerRecord) { let _: Result<Delivery, SendError> = this.send(record); }
fn blocking_producer_send_borrowed(this: &BlockingProducer, record: &BorrowedRecord<'_>) { let _: Result<Delivery, SendError> = this.send_borrowed(record); }
fn blocking_producer_send_with(this: &BlockingProducer, record: ProducerRecord, callback: impl FnOnce(Result<RecordMetadata, DeliveryError>) + Send + 'static) { let _: Result<(), SendError> = this.send_with(record, callback); }
fn blocking_producer_flush(this: &BlockingProducer) { let _: Result<(), DeliveryError> = this.flush(); }
fn blocking_producer_close(this: &BlockingProducer, timeout: Duration) { let _: Result<(), DeliveryError> = this.close(timeout); }
fn blocking_producer_partition_count(this: &BlockingProducer, topic: &str) { let _: Result<usize, SendError> = this.partition_count(topic); }
fn blocking_producer_init_transactions(this: &BlockingProducer) { let _: Result<(), TransactionError> = this.init_transactions(); }
fn blocking_producer_begin_transaction(this: &BlockingProducer) { let _: Result<(), TransactionError> = this.begin_transaction(); }
fn blocking_producer_send_offsets_to_transaction(this: &BlockingProducer, offsets: BTreeMap<TopicPartition, OffsetAndMetadata>, group: &ConsumerGroupMetadata) { let _: Result<(), TransactionError> = this.send_offsets_to_transaction(offsets, group); }
fn blocking_producer_commit_transaction(this: &BlockingProducer) { let _: Result<(), TransactionError> = this.commit_transaction(); }
fn blocking_producer_abort_transaction(this: &BlockingProducer) { let _: Result<(), TransactionError> = this.abort_transaction(); }
fn blocking_producer_producer(this: &BlockingProducer) { let _: &Producer = this.producer(); }
fn delivery_traits() where Delivery: Debug + Clone {}
fn delivery_wait(this: &Delivery) { let _: Result<RecordMetadata, DeliveryError> = this.wait(); }
fn delivery_wait_for_batch(this: &Delivery) { let _: Result<(), DeliveryError> = this.wait_for_batch(); }
fn delivery_shares_batch(this: &Delivery, other: &Delivery) { let _: bool = this.shares_batch(other); }
fn send_error_traits() where SendError: Debug + Clone + Error {}
fn send_error_variants(this: SendError) { match this { SendError::NoMetadata { topic, waited, reason } => { let _: Arc<str> = topic; let _: Duration = waited; let _: String = reason; } SendError::Topic { topic, code } => { let _: Arc<str> = topic; let _: ErrorCode = code; } SendError::UnknownPartition { topic, partition, count } => { let _: Arc<str> = topic; let _: i32 = partition; let _: usize = count; } SendError::BufferFull { size, waited } => { let _: usize = size; let _: Duration = waited; } SendError::TooLarge { size, limit, key } => { let _: usize = size; let _: usize = limit; let _: &'static str = key; } SendError::InvalidTimestamp { timestamp } => { let _: i64 = timestamp; } SendError::Serialise { topic, reason } => { let _: Arc<str> = topic; let _: String = reason; } SendError::Transaction { source } => { let _: TransactionError = source; } SendError::Closed => {} } }
fn delivery_error_traits() where DeliveryError: Debug + Clone + PartialEq + Eq + Error {}
fn delivery_error_variants(this: DeliveryError) { match this { DeliveryError::Refused { partition, code, message } => { let _: TopicPartition = partition; let _: ErrorCode = code; let _: Option<Arc<str>> = message; } DeliveryError::Timeout { partition, timeout, last } => { let _: TopicPartition = partition; let _: Duration = timeout; let _: Option<Arc<str>> = last; } DeliveryError::Encode { partition, reason } => { let _: TopicPartition = partition; let _: Arc<str> = reason; } DeliveryError::Dropped { partition, reason } => { let _: TopicPartition = partition; let _: Arc<str> = reason; } DeliveryError::Closed { partition } => { let _: TopicPartition = partition; } } }
fn borrowed_record_literal<'a>(this: BorrowedRecord<'a>) -> BorrowedRecord<'a> { BorrowedRecord { topic: identity::<&'a str>(this.topic), partition: identity::<Option<i32>>(this.partition), key: identity::<Option<&'a [u8]>>(this.key), value: identity::<Option<&'a [u8]>>(this.value), headers: identity::<&'a [HeaderRef<'a>]>(this.headers), timestamp: identity::<Option<i64>>(this.timestamp) } }
fn producer_traits() where Producer: Debug + Clone {}
fn producer_connect(config: ProducerConfig) { let _: Result<Producer, ConfigError> = <Producer>::connect(config); }
fn producer_connect_with_partitioner(config: ProducerConfig, partitioner: Box<dyn Partitioner>) { let _: Result<Producer, ConfigError> = <Producer>::connect_with_partitioner(config, partitioner); }
async fn producer_send(this: &Producer, record: ProducerRecord) { let _: Result<Delivery, SendError> = this.send(record).await; }
async fn producer_send_borrowed(this: &Producer, record: &BorrowedRecord<'_>) { let _: Result<Delivery, SendError> = this.send_borrowed(record).await; }
async fn producer_send_with(this: &Producer, record: ProducerRecord, callback: impl FnOnce(Result<RecordMetadata, DeliveryError>) + Send + 'static) { let _: Result<(), SendError> = this.send_with(record, callback).await; }
async fn producer_flush(this: &Producer) { let _: Result<(), DeliveryError> = this.flush().await; }
async fn producer_close(this: &Producer, timeout: Duration) { let _: Result<(), DeliveryError> = this.close(timeout).await; }
fn producer_blocking(this: &Producer) { let _: BlockingProducer = this.blocking(); }
async fn producer_partition_count(this: &Producer, topic: &str) { let _: Result<usize, SendError> = this.partition_count(topic).await; }
fn partitioner_input_literal<'a>(this: PartitionerInput<'a>) -> PartitionerInput<'a> { PartitionerInput { topic: identity::<&'a str>(this.topic), key: identity::<Option<&'a [u8]>>(this.key), value: identity::<Option<&'a [u8]>>(this.value), partitions: identity::<i32>(this.partitions) } }
#[derive(Debug)] struct FullPartitioner; impl Partitioner for FullPartitioner { fn partition(&self, input: &PartitionerInput<'_>) -> Option<i32> { unreachable!() } }
fn sticky_partitioner_traits() where StickyPartitioner: Debug + Clone + Copy + Default {}
fn sticky_partitioner_literal() -> StickyPartitioner { StickyPartitioner }
fn round_robin_partitioner_traits() where RoundRobinPartitioner: Debug + Default {}
fn call_murmur2_partition(key: &[u8], partitions: i32) { let _: i32 = murmur2_partition(key, partitions); }
fn run_record_literal<'a>(this: RunRecord<'a>) -> RunRecord<'a> { RunRecord { key: identity::<Option<&'a [u8]>>(this.key), value: identity::<Option<&'a [u8]>>(this.value), headers: identity::<&'a [HeaderRef<'a>]>(this.headers), timestamp: identity::<Option<i64>>(this.timestamp) } }
async fn producer_send_run(this: &Producer, partition: &TopicPartition, records: &[RunRecord<'_>]) { let _: Result<Vec<Delivery>, SendError> = this.send_run(partition, records).await; }
fn blocking_producer_send_run(this: &BlockingProducer, partition: &TopicPartition, records: &[RunRecord<'_>]) { let _: Result<Vec<Delivery>, SendError> = this.send_run(partition, records); }
fn transaction_failure_traits() where TransactionFailure: Debug + Clone + PartialEq + Eq {}
fn transaction_failure_literal(this: TransactionFailure) -> TransactionFailure { TransactionFailure { during: identity::<&'static str>(this.during), code: identity::<Option<ErrorCode>>(this.code), reason: identity::<Arc<str>>(this.reason), may_be_committed: identity::<bool>(this.may_be_committed) } }
fn transaction_error_traits() where TransactionError: Debug + Clone + PartialEq + Eq + Error {}
fn transaction_error_variants(this: TransactionError) { match this { TransactionError::NotTransactional => {} TransactionError::OutOfPlace { operation, state } => { let _: &'static str = operation; let _: &'static str = state; } TransactionError::Pending { operation, pending } => { let _: &'static str = operation; let _: &'static str = pending; } TransactionError::Timeout { operation, waited, last } => { let _: &'static str = operation; let _: Duration = waited; let _: Option<String> = last; } TransactionError::Abortable { cause } => { let _: TransactionFailure = cause; } TransactionError::Fenced { cause } => { let _: TransactionFailure = cause; } TransactionError::Fatal { cause } => { let _: TransactionFailure = cause; } TransactionError::Closed => {} } }
fn transaction_error_cause(this: &TransactionError) { let _: Option<&TransactionFailure> = this.cause(); }
fn transaction_error_code(this: &TransactionError) { let _: Option<ErrorCode> = this.code(); }
async fn producer_init_transactions(this: &Producer) { let _: Result<(), TransactionError> = this.init_transactions().await; }
fn producer_begin_transaction(this: &Producer) { let _: Result<(), TransactionError> = this.begin_transaction(); }
async fn producer_send_offsets_to_transaction(this: &Producer, offsets: BTreeMap<TopicPartition, OffsetAndMetadata>, group: &ConsumerGroupMetadata) { let _: Result<(), TransactionError> = this.send_offsets_to_transaction(offsets, group).await; }
async fn producer_commit_transaction(this: &Producer) { let _: Result<(), TransactionError> = this.commit_transaction().await; }
async fn producer_abort_transaction(this: &Producer) { let _: Result<(), TransactionError> = this.abort_transaction().await; }
fn typed_producer_new<K: ?Sized, V: ?Sized>(producer: &Producer, topic: impl Into<Arc<str>>, keys: impl Serializer<K> + 'static, values: impl Serializer<V> + 'static) { let _: TypedProducer<K, V> = <TypedProducer<K, V>>::new(producer, topic, keys, values); }
async fn typed_producer_send<K: ?Sized, V: ?Sized>(this: &TypedProducer<K, V>, key: Option<&K>, value: Option<&V>) { let _: Result<Delivery, SendError> = this.send(key, value).await; }
fn typed_producer_send_blocking<K: ?Sized, V: ?Sized>(this: &TypedProducer<K, V>, key: Option<&K>, value: Option<&V>) { let _: Result<Delivery, SendError> = this.send_blocking(key, value); }
fn topic_partition_traits() where TopicPartition: Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash {}
fn topic_partition_literal(this: TopicPartition) -> TopicPartition { TopicPartition { topic: identity::<Arc<str>>(this.topic), partition: identity::<i32>(this.partition) } }
fn topic_partition_new(topic: impl Into<Arc<str>>, partition: i32) { let _: TopicPartition = <TopicPartition>::new(topic, partition); }
fn header_traits() where Header: Debug + Clone + PartialEq + Eq {}
fn header_literal(this: Header) -> Header { Header { key: identity::<String>(this.key), value: identity::<Option<Bytes>>(this.value) } }
fn producer_record_traits() where ProducerRecord: Debug + Clone + PartialEq + Eq {}
fn producer_record_literal(this: ProducerRecord) -> ProducerRecord { ProducerRecord { topic: identity::<Arc<str>>(this.topic), partition: identity::<Option<i32>>(this.partition), key: identity::<Option<Bytes>>(this.key), value: identity::<Option<Bytes>>(this.value), headers: identity::<Vec<Header>>(this.headers), timestamp: identity::<Option<i64>>(this.timestamp) } }
fn producer_record_new(topic: impl Into<Arc<str>>) { let _: ProducerRecord = <ProducerRecord>::new(topic); }
fn producer_record_key(this: ProducerRecord, key: impl Into<Bytes>) { let _: ProducerRecord = this.key(key); }
fn producer_record_value(this: ProducerRecord, value: impl Into<Bytes>) { let _: ProducerRecord = this.value(value); }
fn producer_record_partition(this: ProducerRecord, partition: i32) { let _: ProducerRecord = this.partition(partition); }
fn producer_record_timestamp(this: ProducerRecord, timestamp: i64) { let _: ProducerRecord = this.timestamp(timestamp); }
fn producer_record_header(this: ProducerRecord, key: impl Into<String>, value: impl Into<Bytes>) { let _: ProducerRecord = this.header(key, value); }
fn record_metadata_traits() where RecordMetadata: Debug + Clone + PartialEq + Eq {}
fn record_metadata_literal(this: RecordMetadata) -> RecordMetadata { RecordMetadata { topic: identity::<Arc<str>>(this.topic), partition: identity::<i32>(this.partition), offset: identity::<i64>(this.offset), timestamp: identity::<i64>(this.timestamp) } }
fn offset_and_metadata_traits() where OffsetAndMetadata: Debug + Clone + PartialEq + Eq {}
fn offset_and_metadata_literal(this: OffsetAndMetadata) -> OffsetAndMetadata { OffsetAndMetadata { offset: identity::<i64>(this.offset), leader_epoch: identity::<Option<i32>>(this.leader_epoch), metadata: identity::<String>(this.metadata) } }
fn offset_and_metadata_new(offset: i64) { let _: OffsetAndMetadata = <OffsetAndMetadata>::new(offset); }
fn offset_and_timestamp_traits() where OffsetAndTimestamp: Debug + Clone + Copy + PartialEq + Eq {}
fn offset_and_timestamp_literal(this: OffsetAndTimestamp) -> OffsetAndTimestamp { OffsetAndTimestamp { offset: identity::<i64>(this.offset), timestamp: identity::<i64>(this.timestamp), leader_epoch: identity::<Option<i32>>(this.leader_epoch) } }
fn consumer_group_metadata_traits() where ConsumerGroupMetadata: Debug + Clone + PartialEq + Eq {}
fn consumer_group_metadata_literal(this: ConsumerGroupMetadata) -> ConsumerGroupMetadata { ConsumerGroupMetadata { group_id: identity::<Arc<str>>(this.group_id), generation_id: identity::<i32>(this.generation_id), member_id: identity::<String>(this.member_id), group_instance_id: identity::<Option<String>>(this.group_instance_id) } }
fn serialization_error_traits() where SerializationError: Debug + Clone + PartialEq + Eq + Error {}
fn serialization_error_literal(this: SerializationError) -> SerializationError { SerializationError { reason: identity::<String>(this.reason) } }
#[derive(Debug)] struct FullSerializer; impl<T: ?Sized> Serializer<T> for FullSerializer { fn serialize(&self, topic: &str, value: &T) -> Result<Option<Bytes>, SerializationError> { unreachable!() } }
#[derive(Debug)] struct FullDeserializer; impl<T> Deserializer<T> for FullDeserializer { fn deserialize(&self, topic: &str, bytes: Option<&[u8]>) -> Result<T, SerializationError> { unreachable!() } }
fn string_serializer_traits() where StringSerializer: Debug + Clone + Copy + Default {}
fn string_serializer_literal() -> StringSerializer { StringSerializer }
fn bytes_serializer_traits() where BytesSerializer: Debug + Clone + Copy + Default {}
fn bytes_serializer_literal() -> BytesSerializer { BytesSerializer }
fn long_serializer_traits() where LongSerializer: Debug + Clone + Copy + Default {}
fn long_serializer_literal() -> LongSerializer { LongSerializer }
fn record_ref_literal<'a>(this: RecordRef<'a>) -> RecordRef<'a> { RecordRef { offset: identity::<i64>(this.offset), timestamp: identity::<i64>(this.timestamp), key: identity::<Option<&'a [u8]>>(this.key), value: identity::<Option<&'a [u8]>>(this.value), headers: identity::<_>(this.headers) } }
fn header_ref_literal<'a>(this: HeaderRef<'a>) -> HeaderRef<'a> { HeaderRef { key: identity::<&'a [u8]>(this.key), value: identity::<Option<&'a [u8]>>(this.value) } }
fn header_ref_key_text<'a>(this: &HeaderRef<'a>) { let _: _ = this.key_text(); }
fn compression_traits() where Compression: Debug + Clone + Copy + PartialEq + Eq + Hash + Default {}
fn compression_variants(this: Compression) { match this { Compression::None => {} Compression::Gzip => {} Compression::Snappy => {} Compression::Lz4 => {} Compression::Zstd => {} } }
fn compression_from_id(id: u8) { let _: Option<Compression> = <Compression>::from_id(id); }
fn compression_id(this: Compression) { let _: u8 = this.id(); }
fn compression_from_name(name: &str) { let _: Option<Compression> = <Compression>::from_name(name); }
fn compression_name(this: Compression) { let _: &'static str = this.name(); }
fn metadata_topic_name(this: &Metadata, topic: &str) { let _: Option<&Arc<str>> = this.topic_name(this.topic_id(topic)); }
