//! Parses the client messages of SASL PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628).

/// Why a server rejects a client. The text is for the server's log: it reveals whether a user exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SaslError {
    /// The message does not follow the mechanism's syntax.
    #[error("malformed SASL message")]
    Malformed,
    /// The client asks to act as another user.
    #[error("the authorization id differs from the user name")]
    AuthorizationId,
    /// The client logs in with a delegation token.
    #[error("delegation tokens are not supported")]
    DelegationToken,
    /// The final SCRAM message belongs to another exchange.
    #[error("wrong SCRAM nonce or channel binding")]
    Nonce,
    /// The user has no credential for this mechanism.
    #[error("unknown user")]
    UnknownUser,
    /// The password is wrong.
    #[error("wrong password")]
    WrongPassword,
}

/// The only message of a PLAIN client.
pub struct PlainRequest<'a> {
    /// The user name.
    pub user: &'a str,
    /// The password.
    pub password: &'a str,
}

/// The first message of an OAUTHBEARER client. Extensions (KIP-342) are ignored.
pub struct BearerRequest<'a> {
    /// The token.
    pub token: &'a str,
    authorization_id: String,
}

impl<'a> PlainRequest<'a> {
    /// Parses `authzid NUL authcid NUL password`.
    ///
    /// # Errors
    /// [`SaslError`] if the message is malformed or asks to act as another user.
    pub fn parse(message: &'a [u8]) -> Result<Self, SaslError> {
        let text = str::from_utf8(message).map_err(|_| SaslError::Malformed)?;
        let [authorization_id, user, password] = text.splitn(4, '\0').collect::<Vec<_>>()[..] else {
            return Err(SaslError::Malformed);
        };
        if user.is_empty() || password.is_empty() {
            return Err(SaslError::Malformed);
        }
        check_authorization_id(authorization_id, user)?;
        Ok(Self { user, password })
    }
}

impl<'a> BearerRequest<'a> {
    /// Parses a GS2 header followed by `key=value` pairs, which are separated by `0x01`.
    ///
    /// # Errors
    /// [`SaslError::Malformed`] unless the message has a bearer token.
    pub fn parse(message: &'a [u8]) -> Result<Self, SaslError> {
        let (authorization_id, pairs) =
            split_gs2_header(str::from_utf8(message).map_err(|_| SaslError::Malformed)?)?;
        let credentials = pairs.split('\x01').find_map(|pair| pair.strip_prefix("auth=")?.split_once(' '));
        match credentials {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("Bearer") => {
                Ok(Self { token: token.trim(), authorization_id })
            }
            _ => Err(SaslError::Malformed),
        }
    }

    /// Checks the message against the subject of its validated token.
    ///
    /// # Errors
    /// [`SaslError::AuthorizationId`] if the client asks to act as another user.
    pub fn check_subject(&self, subject: &str) -> Result<(), SaslError> {
        check_authorization_id(&self.authorization_id, subject)
    }
}

/// Returns the authorization id, which may be empty, and the text after the header (RFC 5801).
pub(crate) fn split_gs2_header(message: &str) -> Result<(String, &str), SaslError> {
    let rest = message.strip_prefix("n,").or_else(|| message.strip_prefix("y,"));
    let (identity, rest) = rest.and_then(|rest| rest.split_once(',')).ok_or(SaslError::Malformed)?;
    let name =
        if identity.is_empty() { "" } else { identity.strip_prefix("a=").ok_or(SaslError::Malformed)? };
    Ok((unescape_name(name)?, rest))
}

pub(crate) fn unescape_name(name: &str) -> Result<String, SaslError> {
    if !name.split('=').skip(1).all(|rest| rest.starts_with("2C") || rest.starts_with("3D")) {
        return Err(SaslError::Malformed);
    }
    Ok(name.replace("=2C", ",").replace("=3D", "="))
}

/// Rejects impersonation (CVE-2017-12610).
pub(crate) fn check_authorization_id(authorization_id: &str, user: &str) -> Result<(), SaslError> {
    if authorization_id.is_empty() || authorization_id == user {
        Ok(())
    } else {
        Err(SaslError::AuthorizationId)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_rejects_impersonation_and_missing_fields() {
        assert_eq!(PlainRequest::parse(b"alice\0alice\0secret").unwrap().password, "secret");
        assert_eq!(PlainRequest::parse(b"admin\0alice\0secret").err(), Some(SaslError::AuthorizationId));
        for message in ["", "\0alice", "\0alice\0", "\0\0secret", "\0alice\0secret\0"] {
            assert_eq!(PlainRequest::parse(message.as_bytes()).err(), Some(SaslError::Malformed));
        }
    }

    #[test]
    fn a_bearer_message_may_name_only_the_tokens_subject() {
        let request = BearerRequest::parse(b"n,a=admin,\x01x=y\x01auth=bearer a.b.c\x01\x01").unwrap();
        assert_eq!(request.token, "a.b.c");
        assert_eq!(request.check_subject("alice"), Err(SaslError::AuthorizationId));
        assert!(BearerRequest::parse(b"n,,\x01auth=Basic a\x01\x01").is_err());
    }
}
