//! The public items of `tidemill_converters`, one on each line. Compiled, never called.

use std::fmt::Debug;
use std::sync::Arc;
use tidemill_connect_api::{Schema, Value};
use tidemill_converters::{Decoder, Encoder, Options};
use tidemill_schemas::{InvalidData, InvalidSchema, ParsedSchema, SchemaDefinition, SchemaType};

fn decoder_new(schema: &ParsedSchema, message: Option<&str>, options: Options) { let _: Result<Decoder, InvalidSchema> = <Decoder>::new(schema, message, options); }
fn decoder_schema(this: &Decoder) { let _: &Arc<Schema> = <Decoder>::schema(this); }
fn decoder_decode(this: &Decoder, payload: &[u8]) { let _: Result<Value, InvalidData> = <Decoder>::decode(this, payload); }
fn decoder_decode_fields<T, E: From<InvalidData>>(this: &Decoder, payload: &[u8], wanted: &[Option<T>], accept: impl FnMut(&T, Value) -> Result<(), E>) { let _: Result<bool, E> = <Decoder>::decode_fields::<T, E>(this, payload, wanted, accept); }
fn decoder_traits() where Decoder: Send + Sync + Debug + Clone {}
fn encoder_new(schema: Arc<Schema>, target: &ParsedSchema, message: Option<&str>, options: Options) { let _: Result<Encoder, InvalidSchema> = <Encoder>::new(schema, target, message, options); }
fn encoder_prefix(this: &Encoder) { let _: Vec<u8> = <Encoder>::prefix(this); }
fn encoder_encode(this: &Encoder, value: &Value, output: &mut Vec<u8>) { let _: Result<(), InvalidData> = <Encoder>::encode(this, value, output); }
fn encoder_traits() where Encoder: Send + Sync + Debug + Clone {}
fn options_fields(this: Options) { let _: bool = this.omits_metadata; let _: bool = this.is_enhanced; let _: bool = this.ignores_defaults; let _: bool = this.optional_for_nullables; let _: bool = this.wrapper_for_nullables; let _: bool = this.numeric_decimals; let _: bool = this.closed_objects; let _: bool = this.optional_for_nonrequired; let _: bool = this.decimals_as_text; let _: bool = this.large_unsigned_as_text; let _: bool = this.names_time_units; }
fn options_traits() where Options: Send + Sync + Debug + Clone + Copy + Default {}
fn call_export(schema: &Schema, schema_type: SchemaType, options: Options) { let _: Result<SchemaDefinition, InvalidSchema> = tidemill_converters::export(schema, schema_type, options); }
fn decimal_precision_constant() { let _: &&str = &tidemill_converters::DECIMAL_PRECISION; }
fn call_is_union(schema: &Schema) { let _: bool = tidemill_converters::is_union(schema); }
fn call_scrubbed(schema: &Schema) { let _: Schema = tidemill_converters::scrubbed(schema); }
