//! The public items of `tidemill_schemas`, one on each line. Compiled, never called.

use super::foreign;
use std::convert::identity;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::str::FromStr;
use std::sync::Arc;
use tidemill_schemas::avro::{AvroSchema, Field, Kind, Node, NodeId, Reader};
use tidemill_schemas::json_schema::{JsonSchema, Subschema};
use tidemill_schemas::limits::Budget;
use tidemill_schemas::protobuf::ProtobufSchema;
use tidemill_schemas::{
    CompatibilityLevel, Dependency, Incompatibility, InvalidData, InvalidSchema, Json, ParsedSchema,
    Reference, SchemaDefinition, SchemaType,
};

fn reexport_avro_apache_avro() { use tidemill_schemas::avro::apache_avro; }
fn avro_reader_new<'a>(payload: &'a [u8]) { let _: Reader<'a> = <Reader<'a>>::new(payload); }
fn avro_reader_long<'a>(this: &mut Reader<'a>) { let _: Result<i64, InvalidData> = <Reader<'a>>::long(this); }
fn avro_reader_int<'a>(this: &mut Reader<'a>) { let _: Result<i32, InvalidData> = <Reader<'a>>::int(this); }
fn avro_reader_boolean<'a>(this: &mut Reader<'a>) { let _: Result<bool, InvalidData> = <Reader<'a>>::boolean(this); }
fn avro_reader_array<'a, const N: usize>(this: &mut Reader<'a>) { let _: Result<[u8; N], InvalidData> = <Reader<'a>>::array::<N>(this); }
fn avro_reader_fixed<'a>(this: &mut Reader<'a>, size: usize) { let _: Result<&'a [u8], InvalidData> = <Reader<'a>>::fixed(this, size); }
fn avro_reader_bytes<'a>(this: &mut Reader<'a>) { let _: Result<&'a [u8], InvalidData> = <Reader<'a>>::bytes(this); }
fn avro_reader_string<'a>(this: &mut Reader<'a>) { let _: Result<&'a str, InvalidData> = <Reader<'a>>::string(this); }
fn avro_reader_choice<'a, 'b, T>(this: &mut Reader<'a>, choices: &'b [T]) { let _: Result<&'b T, InvalidData> = <Reader<'a>>::choice::<T>(this, choices); }
fn avro_reader_record<'a, T>(this: &mut Reader<'a>, count: usize, read: impl FnOnce(&mut Reader<'a>) -> Result<T, InvalidData>) { let _: Result<T, InvalidData> = <Reader<'a>>::record::<T>(this, count, read); }
fn avro_reader_items<'a, T>(this: &mut Reader<'a>, read: impl FnMut(&mut Reader<'a>) -> Result<T, InvalidData>) { let _: Result<Vec<T>, InvalidData> = <Reader<'a>>::items::<T>(this, read); }
fn avro_reader_skip<'a>(this: &mut Reader<'a>, schema: &AvroSchema, id: NodeId) { let _: Result<(), InvalidData> = <Reader<'a>>::skip(this, schema, id); }
fn avro_reader_rest<'a>(this: &Reader<'a>) { let _: &'a [u8] = <Reader<'a>>::rest(this); }
fn avro_reader_finish<'a>(this: Reader<'a>) { let _: Result<(), InvalidData> = <Reader<'a>>::finish(this); }
fn avro_reader_debug<'a>() { fn check<'a, Checked: Debug>() {} check::<Reader<'a>>(); }
fn call_avro_write_bytes(bytes: &[u8], output: &mut Vec<u8>) { let _: () = tidemill_schemas::avro::write_bytes(bytes, output); }
fn call_avro_write_long(value: i64, output: &mut Vec<u8>) { let _: () = tidemill_schemas::avro::write_long(value, output); }
fn avro_avro_schema_parse(text: &str, dependencies: &[Dependency]) { let _: Result<AvroSchema, InvalidSchema> = <AvroSchema>::parse(text, dependencies); }
fn avro_avro_schema_root(this: &AvroSchema) { let _: NodeId = <AvroSchema>::root(this); }
fn avro_avro_schema_node(this: &AvroSchema, id: NodeId) { let _: &Node = <AvroSchema>::node(this, id); }
fn avro_avro_schema_has_fixed(this: &AvroSchema, size: usize) { let _: bool = <AvroSchema>::has_fixed(this, size); }
fn avro_avro_schema_native(this: &AvroSchema) { let _: _ = <AvroSchema>::native(this); }
fn avro_avro_schema_standalone(this: &AvroSchema) { let _: Json = <AvroSchema>::standalone(this); }
fn avro_avro_schema_check_defaults(this: &AvroSchema) { let _: Result<(), InvalidSchema> = <AvroSchema>::check_defaults(this); }
fn avro_avro_schema_is_raw_bytes(this: &AvroSchema) { let _: bool = <AvroSchema>::is_raw_bytes(this); }
fn avro_avro_schema_read_json(this: &AvroSchema, id: NodeId, reader: &mut Reader<'_>) { let _: Result<Json, InvalidData> = <AvroSchema>::read_json(this, id, reader); }
fn avro_avro_schema_write_json(this: &AvroSchema, id: NodeId, value: &Json, output: &mut Vec<u8>) { let _: Result<(), InvalidData> = <AvroSchema>::write_json(this, id, value, output); }
fn avro_avro_schema_resolve_payload(this: &AvroSchema, writer: &AvroSchema, payload: &[u8]) { let _: Result<Vec<u8>, InvalidData> = <AvroSchema>::resolve_payload(this, writer, payload); }
fn avro_avro_schema_traits() where AvroSchema: Send + Sync + Debug {}
fn avro_field_fields(this: Field) { let _: String = this.name; let _: NodeId = this.node; let _: Vec<String> = this.aliases; let _: Json = this.attributes; }
fn avro_field_traits() where Field: Send + Sync + Debug {}
fn avro_kind_variants(this: Kind) { match this { Kind::Null => {} Kind::Boolean => {} Kind::Int => {} Kind::Long => {} Kind::Float => {} Kind::Double => {} Kind::Bytes => {} Kind::String => {} Kind::Array(field0) => { let _: NodeId = field0; } Kind::Map(field0) => { let _: NodeId = field0; } Kind::Union(field0) => { let _: Vec<NodeId> = field0; } Kind::Record(field0) => { let _: Vec<Field> = field0; } Kind::Enum(field0) => { let _: Vec<String> = field0; } Kind::Fixed(field0) => { let _: usize = field0; } } }
fn avro_kind_name(this: &Kind) { let _: &'static str = <Kind>::name(this); }
fn avro_kind_traits() where Kind: Send + Sync + Debug {}
fn avro_node_fields(this: Node) { let _: Kind = this.kind; let _: Option<String> = this.name; let _: Vec<String> = this.aliases; let _: Json = this.attributes; }
fn avro_node_full_name(this: &Node) { let _: &str = <Node>::full_name(this); }
fn avro_node_simple_name(this: &Node) { let _: &str = <Node>::simple_name(this); }
fn avro_node_logical_type(this: &Node) { let _: Option<&str> = <Node>::logical_type(this); }
fn avro_node_decimal_scale(this: &Node) { let _: Option<i16> = <Node>::decimal_scale(this); }
fn avro_node_traits() where Node: Send + Sync + Debug {}
fn avro_node_id_alias(this: NodeId) { let _: usize = this; }
fn json_schema_json_schema_parse(text: &str, dependencies: &[Dependency]) { let _: Result<JsonSchema, InvalidSchema> = <JsonSchema>::parse(text, dependencies); }
fn json_schema_json_schema_document(this: &JsonSchema) { let _: &Json = <JsonSchema>::document(this); }
fn json_schema_json_schema_root(this: &JsonSchema) { let _: Subschema<'_> = <JsonSchema>::root(this); }
fn json_schema_json_schema_validate(this: &JsonSchema, value: &serde_json::Value) { let _: Result<(), InvalidData> = <JsonSchema>::validate(this, value); }
fn json_schema_json_schema_traits() where JsonSchema: Send + Sync + Debug {}
fn json_schema_subschema_fields<'a>(this: Subschema<'a>) { let _: &'a Json = this.json; }
fn json_schema_subschema_child<'a>(this: Subschema<'a>, json: &'a Json) { let _: Subschema<'a> = <Subschema<'a>>::child(this, json); }
fn json_schema_subschema_get<'a>(this: Subschema<'a>, keyword: &str) { let _: Option<Subschema<'a>> = <Subschema<'a>>::get(this, keyword); }
fn json_schema_subschema_resolved<'a>(this: Subschema<'a>) { let _: Option<Subschema<'a>> = <Subschema<'a>>::resolved(this); }
fn json_schema_subschema_debug<'a>() { fn check<'a, Checked: Debug>() {} check::<Subschema<'a>>(); }
fn json_schema_subschema_clone<'a>() { fn check<'a, Checked: Clone>() {} check::<Subschema<'a>>(); }
fn json_schema_subschema_copy<'a>() { fn check<'a, Checked: Copy>() {} check::<Subschema<'a>>(); }
fn limits_max_schema_bytes_constant() { let _: &usize = &tidemill_schemas::limits::MAX_SCHEMA_BYTES; }
fn limits_max_dependencies_constant() { let _: &usize = &tidemill_schemas::limits::MAX_DEPENDENCIES; }
fn limits_max_dependency_bytes_constant() { let _: &usize = &tidemill_schemas::limits::MAX_DEPENDENCY_BYTES; }
fn limits_max_depth_constant() { let _: &usize = &tidemill_schemas::limits::MAX_DEPTH; }
fn limits_max_comparisons_constant() { let _: &usize = &tidemill_schemas::limits::MAX_COMPARISONS; }
fn limits_max_values_constant() { let _: &usize = &tidemill_schemas::limits::MAX_VALUES; }
fn limits_budget_new(payload_bytes: usize) { let _: Budget = <Budget>::new(payload_bytes); }
fn limits_budget_spend(this: &mut Budget, count: usize) { let _: Result<(), InvalidData> = <Budget>::spend(this, count); }
fn limits_budget_enter(this: &mut Budget) { let _: Result<(), InvalidData> = <Budget>::enter(this); }
fn limits_budget_leave(this: &mut Budget) { let _: () = <Budget>::leave(this); }
fn limits_budget_traits() where Budget: Send + Sync + Debug {}
fn call_limits_too_deep(subject: &str) { let _: String = tidemill_schemas::limits::too_deep(subject); }
fn protobuf_protobuf_schema_parse(text: &str, dependencies: &[Dependency]) { let _: Result<ProtobufSchema, InvalidSchema> = <ProtobufSchema>::parse(text, dependencies); }
fn protobuf_protobuf_schema_file(this: &ProtobufSchema) { let _: _ = <ProtobufSchema>::file(this); }
fn protobuf_protobuf_schema_message(this: &ProtobufSchema, name: Option<&str>) { let _: Result<_, InvalidSchema> = <ProtobufSchema>::message(this, name); }
fn protobuf_protobuf_schema_serialized(this: &ProtobufSchema) { let _: String = <ProtobufSchema>::serialized(this); }
fn protobuf_protobuf_schema_split<'a>(this: &ProtobufSchema, payload: &'a [u8]) { let _: Result<(_, &'a [u8]), InvalidData> = <ProtobufSchema>::split(this, payload); }
fn protobuf_protobuf_schema_decode(this: &ProtobufSchema, payload: &[u8]) { let _: Result<_, InvalidData> = <ProtobufSchema>::decode(this, payload); }
fn protobuf_protobuf_schema_traits() where ProtobufSchema: Send + Sync + Debug {}
fn call_protobuf_decode_message(bytes: &[u8]) { let _: Result<_, InvalidData> = tidemill_schemas::protobuf::decode_message(foreign(), bytes); }
fn call_protobuf_from_json(value: &Json) { let _: Result<_, InvalidData> = tidemill_schemas::protobuf::from_json(foreign(), value); }
fn call_protobuf_message_indexes() { let _: Vec<u8> = tidemill_schemas::protobuf::message_indexes(foreign()); }
fn call_protobuf_to_json() { let _: Result<Json, InvalidData> = tidemill_schemas::protobuf::to_json(foreign()); }
fn reexport_protobuf_prost_reflect() { use tidemill_schemas::protobuf::prost_reflect; }
fn compatibility_level_variants(this: CompatibilityLevel) { match this { CompatibilityLevel::None => {} CompatibilityLevel::Backward => {} CompatibilityLevel::BackwardTransitive => {} CompatibilityLevel::Forward => {} CompatibilityLevel::ForwardTransitive => {} CompatibilityLevel::Full => {} CompatibilityLevel::FullTransitive => {} _ => {} } }
fn compatibility_level_name(this: CompatibilityLevel) { let _: &'static str = <CompatibilityLevel>::name(this); }
fn compatibility_level_checked_versions(this: CompatibilityLevel) { let _: usize = <CompatibilityLevel>::checked_versions(this); }
fn compatibility_level_violations(this: CompatibilityLevel, new: &ParsedSchema, old: &ParsedSchema) { let _: Vec<String> = <CompatibilityLevel>::violations(this, new, old); }
fn compatibility_level_traits() where CompatibilityLevel: Send + Sync + Debug + Clone + Copy + Default + PartialEq + Eq + FromStr {}
fn incompatibility_fields(this: Incompatibility) { let _: String = this.code; let _: String = this.path; let _: String = this.reason; }
fn incompatibility_traits() where Incompatibility: Send + Sync + Debug + Clone + PartialEq + Eq + Display {}
fn dependency_literal(this: Dependency) { let _ = Dependency { name: identity::<String>(this.name), schema: identity::<String>(this.schema) }; }
fn dependency_traits() where Dependency: Send + Sync + Debug + Clone + PartialEq + Eq {}
fn reference_literal(this: Reference) { let _ = Reference { name: identity::<String>(this.name), subject: identity::<String>(this.subject), version: identity::<i32>(this.version) }; }
fn reference_traits() where Reference: Send + Sync + Debug + Clone + PartialEq + Eq + PartialOrd + Ord + Hash + serde::Serialize {}
fn schema_definition_fields(this: SchemaDefinition) { let _: SchemaType = this.schema_type; let _: Vec<Reference> = this.references; let _: String = this.schema; }
fn schema_definition_new(schema_type: SchemaType, schema: impl Into<String>) { let _: SchemaDefinition = <SchemaDefinition>::new(schema_type, schema); }
fn schema_definition_with_references(this: SchemaDefinition, references: Vec<Reference>) { let _: SchemaDefinition = <SchemaDefinition>::with_references(this, references); }
fn schema_definition_dependencies<E: From<InvalidSchema>>(this: &SchemaDefinition, find: &mut dyn FnMut(&Reference) -> Result<SchemaDefinition, E>) { let _: Result<Vec<Dependency>, E> = <SchemaDefinition>::dependencies::<E>(this, find); }
fn schema_definition_traits() where SchemaDefinition: Send + Sync + Debug + Clone + PartialEq + Eq + Hash + serde::Serialize {}
fn schema_type_variants(this: SchemaType) { match this { SchemaType::Avro => {} SchemaType::Json => {} SchemaType::Protobuf => {} _ => {} } }
fn schema_type_all() { let _: [SchemaType; 3] = <SchemaType>::ALL; }
fn schema_type_name(this: SchemaType) { let _: &'static str = <SchemaType>::name(this); }
fn schema_type_is_default(this: &SchemaType) { let _: bool = <SchemaType>::is_default(this); }
fn schema_type_traits() where SchemaType: Send + Sync + Debug + Clone + Copy + Default + PartialEq + Eq + Hash + serde::Serialize + Display + FromStr {}
fn invalid_data_new(reason: impl Display) { let _: InvalidData = <InvalidData>::new(reason); }
fn invalid_data_in_field(this: InvalidData, name: &str) { let _: InvalidData = <InvalidData>::in_field(this, name); }
fn invalid_data_traits() where InvalidData: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn invalid_schema_new(reason: impl Display) { let _: InvalidSchema = <InvalidSchema>::new(reason); }
fn invalid_schema_traits() where InvalidSchema: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn json_variants(this: Json) { match this { Json::Null => {} Json::Boolean(field0) => { let _: bool = field0; } Json::Number(field0) => { let _: String = field0; } Json::String(field0) => { let _: String = field0; } Json::Array(field0) => { let _: Vec<Json> = field0; } Json::Object(field0) => { let _: Vec<(String, Json)> = field0; } } }
fn json_parse(text: &[u8]) { let _: Result<Json, _> = <Json>::parse(text); }
fn json_object<'a>(members: impl IntoIterator<Item = (&'a str, Json)>) { let _: Json = <Json>::object(members); }
fn json_number(number: impl ToString) { let _: Json = <Json>::number(number); }
fn json_float(number: impl Debug) { let _: Json = <Json>::float(number); }
fn json_get(this: &Json, name: &str) { let _: Option<&Json> = <Json>::get(this, name); }
fn json_text(this: &Json, name: &str) { let _: Option<&str> = <Json>::text(this, name); }
fn json_set(this: &mut Json, name: &str, value: impl Into<Json>) { let _: () = <Json>::set(this, name, value); }
fn json_members(this: &Json) { let _: &[(String, Json)] = <Json>::members(this); }
fn json_elements(this: &Json) { let _: &[Json] = <Json>::elements(this); }
fn json_as_str(this: &Json) { let _: Option<&str> = <Json>::as_str(this); }
fn json_as_number<T: FromStr>(this: &Json) { let _: Option<T> = <Json>::as_number::<T>(this); }
fn json_as_float<T: FromStr>(this: &Json) { let _: Option<T> = <Json>::as_float::<T>(this); }
fn json_type_name(this: &Json) { let _: &'static str = <Json>::type_name(this); }
fn json_sorted(this: &Json) { let _: Json = <Json>::sorted(this); }
fn json_to_serde(this: &Json) { let _: serde_json::Value = <Json>::to_serde(this); }
fn json_traits() where Json: Send + Sync + Debug + Clone + Default + PartialEq + Eq + Hash + Display + From<&'static str> {}
fn parsed_schema_variants(this: ParsedSchema) { match this { ParsedSchema::Avro(field0) => { let _: Arc<AvroSchema> = field0; } ParsedSchema::Json(field0) => { let _: Arc<JsonSchema> = field0; } ParsedSchema::Protobuf(field0) => { let _: Arc<ProtobufSchema> = field0; } _ => {} } }
fn parsed_schema_parse(schema_type: SchemaType, text: &str, dependencies: &[Dependency]) { let _: Result<ParsedSchema, InvalidSchema> = <ParsedSchema>::parse(schema_type, text, dependencies); }
fn parsed_schema_schema_type(this: &ParsedSchema) { let _: SchemaType = <ParsedSchema>::schema_type(this); }
fn parsed_schema_canonical_text(this: &ParsedSchema, is_normalized: bool) { let _: String = <ParsedSchema>::canonical_text(this, is_normalized); }
fn parsed_schema_record_name(this: &ParsedSchema) { let _: Option<String> = <ParsedSchema>::record_name(this); }
fn parsed_schema_incompatibilities(this: &ParsedSchema, writer: &ParsedSchema) { let _: Vec<Incompatibility> = <ParsedSchema>::incompatibilities(this, writer); }
fn parsed_schema_payload_to_json(this: &ParsedSchema, payload: &[u8]) { let _: Result<Json, InvalidData> = <ParsedSchema>::payload_to_json(this, payload); }
fn parsed_schema_json_to_payload(this: &ParsedSchema, value: &Json, message: Option<&str>, output: &mut Vec<u8>) { let _: Result<(), InvalidData> = <ParsedSchema>::json_to_payload(this, value, message, output); }
fn parsed_schema_traits() where ParsedSchema: Send + Sync + Debug + Clone {}
