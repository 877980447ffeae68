//! Admin calls for SCRAM credentials (KIP-554). A password is salted and hashed before it is sent.

use tidemill_credentials::{SaltedPassword, ScramHash};
use tidemill_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use tidemill_protocol::messages::describe_user_scram_credentials::DescribeUserScramCredentialsRequest;

use super::{Admin, AdminError};
use crate::network::within;

/// One SCRAM credential of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScramCredentialListing {
    /// The user name.
    pub user: String,
    /// The mechanism.
    pub mechanism: ScramHash,
    /// The number of PBKDF2 iterations.
    pub iterations: i32,
}

impl Admin {
    /// Lists the SCRAM credentials of all users.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed.
    pub async fn list_scram_credentials(&self) -> Result<Vec<ScramCredentialListing>, AdminError> {
        const SUBJECT: &str = "list users";
        // An empty list means all users. Kafka does not answer an unauthorized request with a null list.
        let request = |_| DescribeUserScramCredentialsRequest { users: Some(Vec::new()) };
        let response = within(self.request_any(SUBJECT, request)).await?;
        AdminError::check(SUBJECT, response.error_code, response.error_message)?;
        let listings = response.results.iter().flat_map(|result| {
            result.credential_infos.iter().filter_map(|info| {
                let mechanism = ScramHash::from_code(info.mechanism)?;
                Some(ScramCredentialListing {
                    user: result.user.clone(),
                    mechanism,
                    iterations: info.iterations,
                })
            })
        });
        Ok(listings.collect())
    }

    /// Creates or replaces a user's credential for the mechanism of `password`.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed.
    pub async fn set_scram_credential(
        &self,
        user: &str,
        password: &SaltedPassword,
    ) -> Result<(), AdminError> {
        let upsertions = vec![ScramCredentialUpsertion {
            name: user.to_owned(),
            mechanism: password.hash.code(),
            iterations: i32::try_from(password.iterations.get()).unwrap_or(i32::MAX),
            salt: password.salt.clone().into(),
            salted_password: password.salted.clone().into(),
        }];
        self.alter_user(user, AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions }).await
    }

    /// Deletes a user's credential for one mechanism. The user's open connections are not closed.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed, with `RESOURCE_NOT_FOUND` if there is no such credential.
    pub async fn delete_scram_credential(&self, user: &str, mechanism: ScramHash) -> Result<(), AdminError> {
        let deletions = vec![ScramCredentialDeletion { name: user.to_owned(), mechanism: mechanism.code() }];
        self.alter_user(user, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await
    }

    async fn alter_user(
        &self,
        user: &str,
        request: AlterUserScramCredentialsRequest,
    ) -> Result<(), AdminError> {
        let subject = format!("user {user}");
        let sent = self.send_change(
            &subject,
            None,
            |_| request.clone(),
            |response| Some(response.results.first()?.error_code),
        );
        let mut results = within(sent).await?.results.into_iter();
        results.try_for_each(|result| AdminError::check(&subject, result.error_code, result.error_message))
    }
}
