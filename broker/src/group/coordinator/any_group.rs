//! A group of either protocol, for the requests that both have in common.

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::list_groups::ListedGroup;

use crate::group::classic_group::{ClassicGroup, OffsetRetention};
use crate::group::consumer_group::{self, ConsumerGroup};

#[derive(Clone, Copy)]
pub(super) enum AnyGroup<'a> {
    Classic(&'a ClassicGroup),
    Consumer(&'a ConsumerGroup),
}

impl AnyGroup<'_> {
    pub(super) fn is_vacant(self) -> bool {
        match self {
            Self::Classic(group) => group.is_vacant(),
            Self::Consumer(group) => group.is_empty(),
        }
    }

    pub(super) fn is_subscribed_to(self, topic: &str) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed_to(topic),
            Self::Consumer(group) => group.is_subscribed_to(topic),
        }
    }

    pub(super) fn offset_retention(self) -> OffsetRetention {
        match self {
            Self::Classic(group) => group.offset_retention(),
            Self::Consumer(group) => group.offset_retention(),
        }
    }

    pub(super) fn check_delete(self) -> Result<(), ErrorCode> {
        match self {
            Self::Classic(group) => group.check_delete(),
            Self::Consumer(group) if group.is_empty() => Ok(()),
            Self::Consumer(_) => Err(ErrorCode::NonEmptyGroup),
        }
    }

    pub(super) fn check_offset_delete(self) -> Result<(), ErrorCode> {
        match self {
            Self::Classic(group) => group.check_offset_delete(),
            Self::Consumer(_) => Ok(()),
        }
    }

    /// Returns the group's entry if it passes both filters.
    pub(super) fn list(self, states: &[String], types: &[String]) -> Option<ListedGroup> {
        match self {
            Self::Classic(group) => group.list(states, types),
            Self::Consumer(group) => {
                crate::group::classic_group::filtered(consumer_group::list(group), states, types)
            }
        }
    }
}
