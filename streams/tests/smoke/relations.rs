//! The topology for Kafka's `RelationalSmokeTest`: articles with their comment counts, and comments with a
//! prefix of their article.
//!
//! ```text
//! article   i32 key | i64 timestamp | i32 length | text                     result: the article | i64 comments
//! comment   i32 key | i64 timestamp | i32 length | text | i32 article       result: the comment | i32 length | text
//! ```

use bytes::Bytes;
use tidemill_streams::serde::{bytes, i32, nullable};
use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, Topology};

const TEXT_AT: usize = 16;
/// The length of the article prefix in a comment; characters are one byte each.
const PREFIX: usize = 10;

fn article_of(comment: &Bytes) -> i32 {
    i32::from_be_bytes(*comment.last_chunk().unwrap())
}

pub(crate) fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let table = |topic: &str| builder.table(topic, Consumed::with(i32(), bytes()), Materialized::default());
    let articles = table("in-article");
    let comments = table("in-comment");
    let counts = comments
        .group_by(|_, comment| (article_of(comment), 1), Grouped::with(i32(), i32()))
        .count(Materialized::default());
    let results = || Produced::with(i32(), nullable(bytes()));
    articles
        .left_join(&counts, |article, count| {
            Bytes::from([article, count.copied().unwrap_or(0_i64).to_be_bytes().as_slice()].concat())
        })
        .to_stream()
        .to("out-augmented-article", results());
    let augmented = |comment: &Bytes, article: &Bytes| {
        let text = &article[TEXT_AT..];
        let prefix = &text[..text.len().min(PREFIX)];
        let length = i32::try_from(prefix.len()).unwrap().to_be_bytes();
        Bytes::from([comment, length.as_slice(), prefix].concat())
    };
    comments
        .join_by_foreign_key(
            &articles,
            |_, comment| Some(article_of(comment)),
            augmented,
            Materialized::default().value_serde(bytes()),
        )
        .to_stream()
        .to("out-augmented-comment", results());
    builder.build().unwrap()
}
