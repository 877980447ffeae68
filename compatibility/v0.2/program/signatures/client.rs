//! The new public items of `tidemill_client`, one on each line. Compiled, never called.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::future::Future;
use std::hash::Hash;
use std::ops::Deref;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;
use tidemill_client::acl::{AclBinding, AclFilter};
use tidemill_client::{
    Admin, AdminError, AssignError, BlockingAdmin, BlockingConsumer, BlockingProducer, BrokerMetadata,
    BytesSerializer, CallError, CommitError, ConfigError, ConfigWarning, ConnectionConfig, Consumer,
    Delivery, DeliveryError, Deserializer, ElectionType, ItemResults, LongSerializer, Nullable, OAuthToken,
    OffsetError, PollError, Producer, Properties, QuorumDescription, QuorumReplica, QuotaEntity,
    Reassignment, Recoverable, RegisteredBroker, SaltedPassword, ScramCredentialListing, ScramHash,
    SendError, SerializationError, Serializer, SharedConnections, StringSerializer, SubscribeError,
    TopicPartition, TransactionError, TransactionFailure, TypedRecordError,
};
use tidemill_config::{Catalog, InvalidSetting};
use tidemill_credentials::UnusableKey;

fn reexport_acl_acl_binding() { use tidemill_client::acl::AclBinding; }
fn reexport_acl_acl_entry() { use tidemill_client::acl::AclEntry; }
fn reexport_acl_acl_filter() { use tidemill_client::acl::AclFilter; }
fn reexport_acl_acl_operation() { use tidemill_client::acl::AclOperation; }
fn reexport_acl_cluster_name() { use tidemill_client::acl::CLUSTER_NAME; }
fn reexport_acl_pattern_filter() { use tidemill_client::acl::PatternFilter; }
fn reexport_acl_pattern_type() { use tidemill_client::acl::PatternType; }
fn reexport_acl_permission() { use tidemill_client::acl::Permission; }
fn reexport_acl_resource_pattern() { use tidemill_client::acl::ResourcePattern; }
fn reexport_acl_resource_type() { use tidemill_client::acl::ResourceType; }
fn reexport_acl_unknown_value() { use tidemill_client::acl::UnknownValue; }
fn reexport_acl_wildcard() { use tidemill_client::acl::WILDCARD; }
async fn admin_create_acls(this: &Admin, acls: Vec<AclBinding>) { let _: Result<ItemResults<AclBinding, ()>, AdminError> = <Admin>::create_acls(this, acls).await; }
async fn admin_describe_acls(this: &Admin, filter: &AclFilter) { let _: Result<Vec<AclBinding>, AdminError> = <Admin>::describe_acls(this, filter).await; }
async fn admin_delete_acls(this: &Admin, filters: &[AclFilter]) { let _: Result<Vec<AclBinding>, AdminError> = <Admin>::delete_acls(this, filters).await; }
async fn admin_list_brokers(this: &Admin) { let _: Result<Vec<RegisteredBroker>, AdminError> = <Admin>::list_brokers(this).await; }
async fn admin_unregister_broker(this: &Admin, broker_id: i32) { let _: Result<(), AdminError> = <Admin>::unregister_broker(this, broker_id).await; }
async fn admin_describe_quorum(this: &Admin) { let _: Result<QuorumDescription, AdminError> = <Admin>::describe_quorum(this).await; }
async fn admin_add_voter(this: &Admin, voter_id: i32) { let _: Result<(), AdminError> = <Admin>::add_voter(this, voter_id).await; }
async fn admin_remove_voter(this: &Admin, voter_id: i32) { let _: Result<(), AdminError> = <Admin>::remove_voter(this, voter_id).await; }
async fn admin_list_client_quotas(this: &Admin) { let _: Result<BTreeMap<QuotaEntity, BTreeMap<String, f64>>, AdminError> = <Admin>::list_client_quotas(this).await; }
async fn admin_alter_client_quotas(this: &Admin, entity: &QuotaEntity, quotas: &BTreeMap<String, Option<f64>>) { let _: Result<(), AdminError> = <Admin>::alter_client_quotas(this, entity, quotas).await; }
async fn admin_alter_partition_reassignments(this: &Admin, targets: &BTreeMap<TopicPartition, Option<Vec<i32>>>) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = <Admin>::alter_partition_reassignments(this, targets).await; }
async fn admin_list_partition_reassignments(this: &Admin) { let _: Result<BTreeMap<TopicPartition, Reassignment>, AdminError> = <Admin>::list_partition_reassignments(this).await; }
async fn admin_elect_leaders(this: &Admin, kind: ElectionType, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = <Admin>::elect_leaders(this, kind, partitions).await; }
async fn admin_list_scram_credentials(this: &Admin) { let _: Result<Vec<ScramCredentialListing>, AdminError> = <Admin>::list_scram_credentials(this).await; }
async fn admin_set_scram_credential(this: &Admin, user: &str, password: &SaltedPassword) { let _: Result<(), AdminError> = <Admin>::set_scram_credential(this, user, password).await; }
async fn admin_delete_scram_credential(this: &Admin, user: &str, mechanism: ScramHash) { let _: Result<(), AdminError> = <Admin>::delete_scram_credential(this, user, mechanism).await; }
fn admin_error_traits() where AdminError: Send + Sync + Debug + Clone + Error + Display + Recoverable {}
fn blocking_admin_alter_partition_reassignments(this: &BlockingAdmin, targets: &BTreeMap<TopicPartition, Option<Vec<i32>>>) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = <BlockingAdmin>::alter_partition_reassignments(this, targets); }
fn blocking_admin_list_partition_reassignments(this: &BlockingAdmin) { let _: Result<BTreeMap<TopicPartition, Reassignment>, AdminError> = <BlockingAdmin>::list_partition_reassignments(this); }
fn blocking_admin_elect_leaders(this: &BlockingAdmin, kind: ElectionType, partitions: &[TopicPartition]) { let _: Result<ItemResults<TopicPartition, ()>, AdminError> = <BlockingAdmin>::elect_leaders(this, kind, partitions); }
fn blocking_admin_list_brokers(this: &BlockingAdmin) { let _: Result<Vec<RegisteredBroker>, AdminError> = <BlockingAdmin>::list_brokers(this); }
fn blocking_admin_unregister_broker(this: &BlockingAdmin, broker_id: i32) { let _: Result<(), AdminError> = <BlockingAdmin>::unregister_broker(this, broker_id); }
fn blocking_admin_describe_quorum(this: &BlockingAdmin) { let _: Result<QuorumDescription, AdminError> = <BlockingAdmin>::describe_quorum(this); }
fn blocking_admin_add_voter(this: &BlockingAdmin, voter_id: i32) { let _: Result<(), AdminError> = <BlockingAdmin>::add_voter(this, voter_id); }
fn blocking_admin_remove_voter(this: &BlockingAdmin, voter_id: i32) { let _: Result<(), AdminError> = <BlockingAdmin>::remove_voter(this, voter_id); }
fn blocking_admin_create_acls(this: &BlockingAdmin, acls: Vec<AclBinding>) { let _: Result<ItemResults<AclBinding, ()>, AdminError> = <BlockingAdmin>::create_acls(this, acls); }
fn blocking_admin_describe_acls(this: &BlockingAdmin, filter: &AclFilter) { let _: Result<Vec<AclBinding>, AdminError> = <BlockingAdmin>::describe_acls(this, filter); }
fn blocking_admin_delete_acls(this: &BlockingAdmin, filters: &[AclFilter]) { let _: Result<Vec<AclBinding>, AdminError> = <BlockingAdmin>::delete_acls(this, filters); }
fn blocking_admin_list_scram_credentials(this: &BlockingAdmin) { let _: Result<Vec<ScramCredentialListing>, AdminError> = <BlockingAdmin>::list_scram_credentials(this); }
fn blocking_admin_set_scram_credential(this: &BlockingAdmin, user: &str, password: &SaltedPassword) { let _: Result<(), AdminError> = <BlockingAdmin>::set_scram_credential(this, user, password); }
fn blocking_admin_delete_scram_credential(this: &BlockingAdmin, user: &str, mechanism: ScramHash) { let _: Result<(), AdminError> = <BlockingAdmin>::delete_scram_credential(this, user, mechanism); }
fn blocking_admin_list_client_quotas(this: &BlockingAdmin) { let _: Result<BTreeMap<QuotaEntity, BTreeMap<String, f64>>, AdminError> = <BlockingAdmin>::list_client_quotas(this); }
fn blocking_admin_alter_client_quotas(this: &BlockingAdmin, entity: &QuotaEntity, quotas: &BTreeMap<String, Option<f64>>) { let _: Result<(), AdminError> = <BlockingAdmin>::alter_client_quotas(this, entity, quotas); }
fn election_type_variants(this: ElectionType) { match this { ElectionType::Preferred => {} ElectionType::Unclean => {} _ => {} } }
fn election_type_traits() where ElectionType: Send + Sync + Debug + Clone + Copy + PartialEq + Eq {}
fn quorum_description_fields(this: QuorumDescription) { let _: i32 = this.leader_id; let _: i32 = this.leader_epoch; let _: Vec<QuorumReplica> = this.voters; let _: Vec<QuorumReplica> = this.observers; }
fn quorum_description_traits() where QuorumDescription: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn quorum_replica_fields(this: QuorumReplica) { let _: i32 = this.node_id; let _: i64 = this.lag; let _: Option<i64> = this.silent_ms; let _: Option<String> = this.address; }
fn quorum_replica_traits() where QuorumReplica: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn quota_entity_alias(this: QuotaEntity) { let _: BTreeMap<String, Option<String>> = this; }
fn reassignment_fields(this: Reassignment) { let _: Vec<i32> = this.replicas; let _: Vec<i32> = this.adding; let _: Vec<i32> = this.removing; }
fn reassignment_traits() where Reassignment: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn registered_broker_fields(this: RegisteredBroker) { let _: BrokerMetadata = this.broker; let _: bool = this.is_fenced; }
fn registered_broker_traits() where RegisteredBroker: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn scram_credential_listing_fields(this: ScramCredentialListing) { let _: String = this.user; let _: ScramHash = this.mechanism; let _: i32 = this.iterations; }
fn scram_credential_listing_traits() where ScramCredentialListing: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn shared_connections_traits() where SharedConnections: Send + Sync + Debug + Clone + Default + PartialEq + Eq {}
fn config_error_traits() where ConfigError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + Recoverable + From<InvalidSetting> + From<UnusableKey> {}
fn config_warning_traits() where ConfigWarning: Send + Sync + Debug + Clone + PartialEq + Eq + Display {}
fn connection_config_share(this: &mut ConnectionConfig, connections: Option<SharedConnections>) { let _: () = <ConnectionConfig>::share(this, connections); }
fn keys_connection_static() { let _: &LazyLock<Catalog> = &tidemill_client::keys::CONNECTION; }
fn keys_producer_static() { let _: &LazyLock<Catalog> = &tidemill_client::keys::PRODUCER; }
fn keys_consumer_static() { let _: &LazyLock<Catalog> = &tidemill_client::keys::CONSUMER; }
fn keys_admin_static() { let _: &LazyLock<Catalog> = &tidemill_client::keys::ADMIN; }
fn keys_any_client_static() { let _: &LazyLock<Catalog> = &tidemill_client::keys::ANY_CLIENT; }
fn call_load_properties(path: impl AsRef<Path>) { let _: Result<Properties, ConfigError> = tidemill_client::load_properties(path); }
fn call_error_is_authentication(this: &CallError) { let _: bool = <CallError>::is_authentication(this); }
fn call_error_traits() where CallError: Send + Sync + Debug + Clone + Error + Display + Recoverable {}
fn assign_error_traits() where AssignError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn blocking_consumer_traits() where BlockingConsumer: Send + Sync + Debug + Clone + Deref {}
fn commit_error_traits() where CommitError: Send + Sync + Debug + Clone + Error + Display + Recoverable {}
fn consumer_cluster_unreachable_for(this: &Consumer) { let _: Duration = <Consumer>::cluster_unreachable_for(this); }
fn offset_error_traits() where OffsetError: Send + Sync + Debug + Clone + Error + Display + Recoverable {}
fn poll_error_traits() where PollError: Send + Sync + Debug + Error + Display + Recoverable {}
fn subscribe_error_traits() where SubscribeError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + Recoverable {}
fn typed_record_error_traits() where TypedRecordError: Send + Sync + Debug + Error + Display {}
fn blocking_producer_end_linger(this: &BlockingProducer) { let _: () = <BlockingProducer>::end_linger(this); }
fn delivery_traits() where Delivery: Send + Sync + Debug + Clone + Future {}
fn delivery_error_traits() where DeliveryError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + Recoverable {}
fn producer_end_linger(this: &Producer) { let _: () = <Producer>::end_linger(this); }
fn send_error_traits() where SendError: Send + Sync + Debug + Clone + Error + Display + Recoverable {}
fn transaction_error_traits() where TransactionError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display + Recoverable {}
fn transaction_failure_traits() where TransactionFailure: Send + Sync + Debug + Clone + PartialEq + Eq + Display {}
fn topic_partition_traits() where TopicPartition: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash + Display {}
fn oauth_token_new(value: impl Into<String>, lifetime: Duration) { let _: OAuthToken = <OAuthToken>::new(value, lifetime); }
fn oauth_token_traits() where OAuthToken: Send + Sync + Clone {}
fn call_register_token_callback(name: &str, callback: impl Fn() -> Result<OAuthToken, Box<dyn Error + Send + Sync>> + Send + Sync + 'static) { let _: () = tidemill_client::register_token_callback(name, callback); }
fn bytes_serializer_traits() where BytesSerializer: Send + Sync + Debug + Clone + Copy + Default + Serializer<Bytes> + Deserializer<Bytes> {}
fn long_serializer_traits() where LongSerializer: Send + Sync + Debug + Clone + Copy + Default + Serializer<i64> + Deserializer<i64> {}
fn nullable_literal<S>(this: Nullable<S>) { let _ = Nullable { 0: identity::<S>(this.0) }; }
fn nullable_debug<S: Debug>() { fn check<S: Debug, Checked: Debug>() {} check::<S, Nullable<S>>(); }
fn nullable_clone<S: Clone>() { fn check<S: Clone, Checked: Clone>() {} check::<S, Nullable<S>>(); }
fn nullable_copy<S: Copy>() { fn check<S: Copy, Checked: Copy>() {} check::<S, Nullable<S>>(); }
fn nullable_default<S: Default>() { fn check<S: Default, Checked: Default>() {} check::<S, Nullable<S>>(); }
fn nullable_serializer<T, S: Serializer<T>>() { fn check<T, S: Serializer<T>, Checked: Serializer<Option<T>>>() {} check::<T, S, Nullable<S>>(); }
fn nullable_deserializer<T, S: Deserializer<T>>() { fn check<T, S: Deserializer<T>, Checked: Deserializer<Option<T>>>() {} check::<T, S, Nullable<S>>(); }
fn serialization_error_traits() where SerializationError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn string_serializer_traits() where StringSerializer: Send + Sync + Debug + Clone + Copy + Default + Serializer<str> + Serializer<String> + Deserializer<String> {}
fn reexport_salted_password() { use tidemill_client::SaltedPassword; }
fn reexport_scram_hash() { use tidemill_client::ScramHash; }
fn reexport_recoverable() { use tidemill_client::Recoverable; }
fn reexport_recovery() { use tidemill_client::Recovery; }
