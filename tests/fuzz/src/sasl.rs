//! SASL messages and principal mapping rules. The first byte of an input selects the parser.
//!
//! SCRAM nonces are random, so `$` in a message stands for the nonce that the receiver expects.

use tidemill_credentials::{
    BearerRequest, PlainRequest, PrincipalRules, ScramClient, ScramCredential, ScramHash, ScramRequest,
    ScramServer,
};

const PLAIN: u8 = 0;
const BEARER: u8 = 1;
const CLIENT_FIRST: u8 = 2;
const CLIENT_FINAL: u8 = 3;
const SERVER_FIRST: u8 = 4;
const RULES: u8 = 5;
/// Each rule compiles a regular expression, which is slow without optimisation.
const MAX_RULES_BYTES: usize = 64;

/// Parses a message. No input may authenticate without the password.
pub fn check(input: &[u8]) {
    match input {
        [PLAIN, message @ ..] => check_plain(message),
        [BEARER, message @ ..] => check_bearer(message),
        [CLIENT_FIRST, message @ ..] => check_client_first(message),
        [CLIENT_FINAL, message @ ..] => check_client_final(message),
        [SERVER_FIRST, message @ ..] => check_server_first(message),
        [RULES, rules @ ..] if rules.len() <= MAX_RULES_BYTES => {
            let _ = PrincipalRules::parse(&String::from_utf8_lossy(rules));
        }
        _ => {}
    }
}

fn check_plain(message: &[u8]) {
    let Ok(PlainRequest { user, password }) = PlainRequest::parse(message) else { return };
    assert!(!user.is_empty() && !password.is_empty());
    let encodings = ["", user].map(|authorization_id| format!("{authorization_id}\0{user}\0{password}"));
    assert!(encodings.iter().any(|encoding| encoding.as_bytes() == message));
}

fn check_bearer(message: &[u8]) {
    let Ok(request) = BearerRequest::parse(message) else { return };
    assert!(!request.token.contains('\x01'));
    let is_for_any_subject = ["alice", "bob"].iter().all(|subject| request.check_subject(subject).is_ok());
    assert_eq!(is_for_any_subject, message[1..].starts_with(b",,") || message[1..].starts_with(b",a=,"));
}

fn check_client_first(message: &[u8]) {
    let Ok(request) = ScramRequest::parse(message) else { return };
    let escaped = ScramClient::new(ScramHash::Sha256, &request.user, false).first_message();
    assert_eq!(
        ScramRequest::parse(escaped.as_bytes()).expect("the client's message is valid").user,
        request.user
    );
    assert_eq!(ScramServer::new(ScramHash::Sha256, request, None).challenge().split(',').count(), 3);
}

fn check_client_final(message: &[u8]) {
    let request = ScramRequest::parse(b"n,,n=alice,r=abc").expect("the message is valid");
    // No known password has these keys.
    let credential = ScramCredential {
        salt: b"salt".to_vec(),
        iterations: ScramHash::DEFAULT_ITERATIONS,
        stored_key: vec![1; 32],
        server_key: vec![2; 32],
    };
    let server = ScramServer::new(ScramHash::Sha256, request, Some(credential));
    assert!(server.finish(&with_nonce(message, server.challenge())).is_err());
}

fn check_server_first(message: &[u8]) {
    // A valid count above the minimum would only spend the run in PBKDF2.
    let text = String::from_utf8_lossy(message);
    let mut counts =
        text.split(',').filter_map(|attribute| attribute.strip_prefix("i=")?.parse::<u32>().ok());
    if counts.any(|count| (4_097..=1_000_000).contains(&count)) {
        return;
    }
    let mut client = ScramClient::new(ScramHash::Sha256, "alice", false);
    let message = with_nonce(message, &client.first_message());
    if client.final_message(&message, "secret").is_ok() {
        assert!(text.starts_with("r=$"), "the server's nonce must extend the client's");
    }
    let server_final = message.rsplit(|byte| *byte == b',').next().unwrap_or_default();
    assert!(client.verify(server_final).is_err());
}

/// Replaces each `$` in `message` with the nonce of `previous`.
fn with_nonce(message: &[u8], previous: &str) -> Vec<u8> {
    let nonce = previous.split(',').find_map(|attribute| attribute.strip_prefix("r="));
    let parts: Vec<&[u8]> = message.split(|byte| *byte == b'$').collect();
    parts.join(nonce.expect("both first messages have a nonce").as_bytes())
}

/// Generates each message for several user names.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    let signature = format!("{}=", "A".repeat(43));
    for user in ["alice", "a=2Cb=3D", "žofie"] {
        let messages = [
            (PLAIN, format!("\0{user}\0secret")),
            (PLAIN, format!("{user}\0{user}\0secret")),
            (BEARER, format!("n,,\x01auth=Bearer e30.e30.\x01user={user}\x01\x01")),
            (BEARER, format!("y,a={user},\x01auth=bearer token\x01\x01")),
            (CLIENT_FIRST, format!("n,a={user},n={user},r=abc")),
            (CLIENT_FIRST, format!("n,,n={user},r=abc,tokenauth=true")),
            (CLIENT_FINAL, format!("c=biws,r=$,p={signature}")),
            (CLIENT_FINAL, format!("c=biws,r=abc$,x={user},p={signature}")),
            (SERVER_FIRST, format!("r=${user},s=c2FsdA==,i=4096,v={signature}")),
            (RULES, format!("RULE:^CN=({user}),O=.*$/$1\\/x/L, RULE:a/b/U,DEFAULT")),
        ];
        seeds.extend(messages.map(|(parser, message)| [&[parser], message.as_bytes()].concat()));
    }
    seeds
}
