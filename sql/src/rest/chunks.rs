//! Streams a response body as separate chunks, because ksqlDB's clients treat each chunk or frame as one
//! line.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::vec;

use axum::body::{Body, Bytes};
use futures_util::{FutureExt, Stream, StreamExt, stream};
use http_body::Frame;

/// The maximum number of ready chunks that are collected before the first is sent.
const MAX_BUFFERED_CHUNKS: usize = 8;

/// Builds a body from a stream of chunks, some of which may not be ready yet.
pub(super) fn body(chunks: impl Stream<Item = String> + Send + 'static) -> Body {
    let mut chunks = Box::pin(chunks);
    let mut here = Vec::new();
    while here.len() < MAX_BUFFERED_CHUNKS {
        match chunks.next().now_or_never() {
            Some(Some(chunk)) => here.push(chunk),
            Some(None) => return Body::new(BufferedBody(here.into_iter())),
            None => break,
        }
    }
    Body::from_stream(stream::iter(here).chain(chunks).map(Ok::<_, Infallible>))
}

/// A fully buffered body. It signals end of stream with its last chunk, whereas a streamed body needs an
/// extra empty frame.
struct BufferedBody(vec::IntoIter<String>);

impl http_body::Body for BufferedBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.next().map(|chunk| Ok(Frame::data(chunk.into()))))
    }

    fn is_end_stream(&self) -> bool {
        self.0.len() == 0
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    async fn texts(body: Body) -> Vec<Bytes> {
        body.into_data_stream().map(Result::unwrap).collect().await
    }

    #[test]
    fn a_buffered_body_signals_end_of_stream() {
        assert!(http_body::Body::is_end_stream(&body(stream::empty())));
    }

    #[tokio::test]
    async fn buffered_and_streamed_chunks_stay_separate() {
        let whole = body(stream::iter(["a", "b"].map(str::to_owned)));
        assert_eq!(texts(whole).await, ["a", "b"]);
        let (sender, receiver) = mpsc::channel(20);
        let coming = stream::unfold(receiver, |mut chunks| async { Some((chunks.recv().await?, chunks)) });
        sender.try_send("0".to_owned()).unwrap();
        let body = body(coming);
        for chunk in 1..20 {
            sender.try_send(chunk.to_string()).unwrap();
        }
        drop(sender);
        assert_eq!(texts(body).await, (0..20).map(|chunk| chunk.to_string()).collect::<Vec<_>>());
    }
}
