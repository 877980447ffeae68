//! The public items of `tidemill_credentials`, one on each line. Compiled, never called.

use super::foreign;
use std::collections::BTreeMap;
use std::convert::identity;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::ops::RangeInclusive;
use tidemill_config::Properties;
use tidemill_credentials::{
    BearerRequest, JaasEntry, JaasError, PlainRequest, PrincipalRules, SaltedPassword, SaslError,
    ScramClient, ScramCredential, ScramError, ScramHash, ScramRequest, ScramServer, StoreError, TlsKeys,
    UnusableKey,
};

fn jaas_entry_fields(this: JaasEntry) { let _: String = this.module; let _: BTreeMap<String, String> = this.options; }
fn jaas_entry_parse(text: &str) { let _: Result<JaasEntry, JaasError> = <JaasEntry>::parse(text); }
fn jaas_entry_parse_file(text: &str) { let _: Result<BTreeMap<String, Vec<JaasEntry>>, JaasError> = <JaasEntry>::parse_file(text); }
fn jaas_entry_traits() where JaasEntry: Send + Sync + Clone + PartialEq + Eq + Debug {}
fn jaas_error_traits() where JaasError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn principal_rules_parse(text: &str) { let _: Result<PrincipalRules, UnusableKey> = <PrincipalRules>::parse(text); }
fn principal_rules_user_of(this: &PrincipalRules, certificate: &[u8]) { let _: Result<String, UnusableKey> = <PrincipalRules>::user_of(this, certificate); }
fn principal_rules_traits() where PrincipalRules: Send + Sync + Debug {}
fn bearer_request_fields<'a>(this: BearerRequest<'a>) { let _: &'a str = this.token; }
fn bearer_request_parse<'a>(message: &'a [u8]) { let _: Result<BearerRequest<'a>, SaslError> = <BearerRequest<'a>>::parse(message); }
fn bearer_request_check_subject<'a>(this: &BearerRequest<'a>, subject: &str) { let _: Result<(), SaslError> = <BearerRequest<'a>>::check_subject(this, subject); }
fn bearer_request_traits() where BearerRequest<'static>: Send + Sync {}
fn plain_request_literal<'a>(this: PlainRequest<'a>) { let _ = PlainRequest { user: identity::<&'a str>(this.user), password: identity::<&'a str>(this.password) }; }
fn plain_request_parse<'a>(message: &'a [u8]) { let _: Result<PlainRequest<'a>, SaslError> = <PlainRequest<'a>>::parse(message); }
fn plain_request_traits() where PlainRequest<'static>: Send + Sync {}
fn sasl_error_variants(this: SaslError) { match this { SaslError::Malformed => {} SaslError::AuthorizationId => {} SaslError::DelegationToken => {} SaslError::Nonce => {} SaslError::UnknownUser => {} SaslError::WrongPassword => {} _ => {} } }
fn sasl_error_traits() where SaslError: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + Error + Display {}
fn salted_password_literal(this: SaltedPassword) { let _ = SaltedPassword { hash: identity::<ScramHash>(this.hash), salt: identity::<Vec<u8>>(this.salt), iterations: identity::<_>(this.iterations), salted: identity::<Vec<u8>>(this.salted) }; }
fn salted_password_new(hash: ScramHash, password: &str) { let _: SaltedPassword = <SaltedPassword>::new(hash, password, foreign()); }
fn salted_password_credential(this: &SaltedPassword) { let _: ScramCredential = <SaltedPassword>::credential(this); }
fn salted_password_traits() where SaltedPassword: Send + Sync + Clone + PartialEq + Eq + Debug {}
fn scram_client_new(hash: ScramHash, username: &str, is_delegation_token: bool) { let _: ScramClient = <ScramClient>::new(hash, username, is_delegation_token); }
fn scram_client_first_message(this: &ScramClient) { let _: String = <ScramClient>::first_message(this); }
fn scram_client_final_message(this: &mut ScramClient, server_first: &[u8], password: &str) { let _: Result<String, ScramError> = <ScramClient>::final_message(this, server_first, password); }
fn scram_client_verify(this: &ScramClient, server_final: &[u8]) { let _: Result<(), ScramError> = <ScramClient>::verify(this, server_final); }
fn scram_client_traits() where ScramClient: Send + Sync {}
fn scram_credential_literal(this: ScramCredential) { let _ = ScramCredential { salt: identity::<Vec<u8>>(this.salt), iterations: identity::<_>(this.iterations), stored_key: identity::<Vec<u8>>(this.stored_key), server_key: identity::<Vec<u8>>(this.server_key) }; }
fn scram_credential_traits() where ScramCredential: Send + Sync + Clone + PartialEq + Eq + Debug {}
fn scram_error_variants(this: ScramError) { match this { ScramError::Malformed => {} ScramError::Nonce => {} ScramError::Iterations(field0) => { let _: u32 = field0; } ScramError::Signature => {} _ => {} } }
fn scram_error_traits() where ScramError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn scram_hash_variants(this: ScramHash) { match this { ScramHash::Sha256 => {} ScramHash::Sha512 => {} _ => {} } }
fn scram_hash_all() { let _: [ScramHash; 2] = <ScramHash>::ALL; }
fn scram_hash_iterations() { let _: RangeInclusive<u32> = <ScramHash>::ITERATIONS; }
fn scram_hash_default_iterations() { let _: _ = <ScramHash>::DEFAULT_ITERATIONS; }
fn scram_hash_mechanism(this: ScramHash) { let _: &'static str = <ScramHash>::mechanism(this); }
fn scram_hash_from_mechanism(name: &str) { let _: Option<ScramHash> = <ScramHash>::from_mechanism(name); }
fn scram_hash_code(this: ScramHash) { let _: i8 = <ScramHash>::code(this); }
fn scram_hash_from_code(code: i8) { let _: Option<ScramHash> = <ScramHash>::from_code(code); }
fn scram_hash_traits() where ScramHash: Send + Sync + Debug + Clone + Copy + PartialEq + Eq + PartialOrd + Ord {}
fn scram_request_fields(this: ScramRequest) { let _: String = this.user; }
fn scram_request_parse(message: &[u8]) { let _: Result<ScramRequest, SaslError> = <ScramRequest>::parse(message); }
fn scram_request_traits() where ScramRequest: Send + Sync {}
fn scram_server_new(hash: ScramHash, request: ScramRequest, credential: Option<ScramCredential>) { let _: ScramServer = <ScramServer>::new(hash, request, credential); }
fn scram_server_user(this: &ScramServer) { let _: &str = <ScramServer>::user(this); }
fn scram_server_challenge(this: &ScramServer) { let _: &str = <ScramServer>::challenge(this); }
fn scram_server_finish(this: &ScramServer, message: &[u8]) { let _: Result<String, SaslError> = <ScramServer>::finish(this, message); }
fn scram_server_traits() where ScramServer: Send + Sync {}
fn call_is_same_secret(one: &[u8], other: &[u8]) { let _: bool = tidemill_credentials::is_same_secret(one, other); }
fn call_random_secret() { let _: String = tidemill_credentials::random_secret(); }
fn store_error_variants(this: StoreError) { match this { StoreError::Format => {} StoreError::Open { format, reason } => { let _: &'static str = format; let _: String = reason; } StoreError::NoCertificate => {} StoreError::NoKey => {} StoreError::KeyPassword => {} StoreError::LegacyEncryption => {} _ => {} } }
fn store_error_traits() where StoreError: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn call_read_certificates(bytes: &[u8], password: Option<&str>) { let _: Result<Vec<_>, StoreError> = tidemill_credentials::read_certificates(bytes, password); }
fn call_read_private_key(bytes: &[u8], store_password: Option<&str>, key_password: Option<&str>) { let _: Result<(_, Vec<_>), StoreError> = tidemill_credentials::read_private_key(bytes, store_password, key_password); }
fn verify_certificate_constant() { let _: &&str = &tidemill_credentials::VERIFY_CERTIFICATE; }
fn call_client_config(keys: TlsKeys<'_>) { let _: Result<_, UnusableKey> = tidemill_credentials::client_config(keys); }
fn call_explain_tls_error(error: &std::io::Error) { let _: Option<String> = tidemill_credentials::explain_tls_error(error); }
fn tls_keys_literal<'a>(this: TlsKeys<'a>) { let _ = TlsKeys { 0: identity::<&'a Properties>(this.0) }; }
fn tls_keys_provider<'a>(this: TlsKeys<'a>) { let _: Result<_, UnusableKey> = <TlsKeys<'a>>::provider(this); }
fn tls_keys_versions<'a>(this: TlsKeys<'a>) { let _: Result<Vec<_>, UnusableKey> = <TlsKeys<'a>>::versions(this, foreign()); }
fn tls_keys_identity<'a>(this: TlsKeys<'a>) { let _: Result<Option<_>, UnusableKey> = <TlsKeys<'a>>::identity(this, foreign()); }
fn tls_keys_trusted<'a>(this: TlsKeys<'a>) { let _: Result<Option<Vec<_>>, UnusableKey> = <TlsKeys<'a>>::trusted(this); }
fn tls_keys_trusted_or_system<'a>(this: TlsKeys<'a>) { let _: Result<Vec<_>, UnusableKey> = <TlsKeys<'a>>::trusted_or_system(this); }
fn tls_keys_files<'a>(this: TlsKeys<'a>) { let _: Vec<Option<Vec<u8>>> = <TlsKeys<'a>>::files(this); }
fn tls_keys_traits() where TlsKeys<'static>: Send + Sync + Clone + Copy {}
fn unusable_key_fields(this: UnusableKey) { let _: &'static str = this.key; let _: String = this.reason; }
fn unusable_key_new(key: &'static str, reason: impl Display) { let _: UnusableKey = <UnusableKey>::new(key, reason); }
fn unusable_key_traits() where UnusableKey: Send + Sync + Debug + Clone + PartialEq + Eq + Error + Display {}
fn call_explain_handshake_error(error: &std::io::Error) { let _: String = tidemill_credentials::explain_handshake_error(error); }
fn call_server_config(keys: TlsKeys<'_>) { let _: Result<_, UnusableKey> = tidemill_credentials::server_config(keys); }
