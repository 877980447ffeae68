//! Measures the kernel baseline: `sendfile` from a cached file over the loopback interface to a discarding
//! reader. No broker can serve a fetch faster or with less CPU.

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::clock;
use crate::wire::READ_BYTES;

/// Bytes per `sendfile` call for an unthrottled reader.
const SEND_BYTES: usize = 8 << 20;

/// Size of the paced reader's buffer. Like a client's queue, it is larger than the CPU caches.
const QUEUE_BYTES: usize = 64 << 20;

/// The reader's behaviour.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Reader {
    /// Rate in MB/s; 0 is unthrottled. A paced reader requests [`READ_BYTES`] at a time, as consumers do.
    pub(crate) pace: f64,
    /// 0 uses the system default.
    pub(crate) receive_buffer_bytes: usize,
}

/// Sends the file to a reader and returns the bytes that arrived.
///
/// A `send_buffer_bytes` of 0 uses the system default. A small buffer (Kafka's default is 100 KiB) is faster
/// on one machine, because data queued in a large one leaves the CPU caches before it is read.
pub(crate) fn send(path: &Path, send_buffer_bytes: usize, reading: Reader) -> anyhow::Result<u64> {
    let file = OpenOptions::new().read(true).open(path).with_context(|| path.display().to_string())?;
    let size = file.metadata()?.len();
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let asks = reading.pace > 0.0;
    let reader = std::thread::spawn(move || {
        let stream = TcpStream::connect(address)?;
        if reading.receive_buffer_bytes > 0 {
            rustix::net::sockopt::set_socket_recv_buffer_size(&stream, reading.receive_buffer_bytes)?;
        }
        if asks { ask_and_read(stream, size, reading.pace) } else { read_all(stream) }
    });
    let (mut stream, _) = listener.accept()?;
    if send_buffer_bytes > 0 {
        rustix::net::sockopt::set_socket_send_buffer_size(&stream, send_buffer_bytes)?;
    }
    let piece = if asks { READ_BYTES } else { SEND_BYTES } as u64;
    let (mut offset, mut end) = (0, 0);
    while offset < size {
        if offset == end {
            if asks {
                stream.read_exact(&mut [0])?;
            }
            end = size.min(offset + piece);
        }
        let count = usize::try_from(end - offset)?;
        let sent = rustix::fs::sendfile(&stream, &file, Some(&mut offset), count)?;
        ensure!(sent > 0, "{} became shorter", path.display());
    }
    drop(stream);
    match reader.join() {
        Ok(total) => total,
        Err(_) => anyhow::bail!("the reader panicked"),
    }
}

fn read_all(mut stream: TcpStream) -> anyhow::Result<u64> {
    let mut buffer = vec![0; READ_BYTES];
    let mut total = 0;
    loop {
        match stream.read(&mut buffer)? {
            0 => return Ok(total),
            count => total += count as u64,
        }
    }
}

fn ask_and_read(mut stream: TcpStream, size: u64, megabytes_per_second: f64) -> anyhow::Result<u64> {
    let mut queue = vec![0; QUEUE_BYTES];
    let (mut total, began) = (0, clock::now());
    for at in (0..QUEUE_BYTES).step_by(READ_BYTES).cycle() {
        if total == size {
            break;
        }
        stream.write_all(&[0])?;
        let expected = READ_BYTES.min(usize::try_from(size - total)?);
        stream.read_exact(&mut queue[at..at + expected])?;
        total += expected as u64;
        // Spin, to simulate a client that processes its records.
        let due = began + Duration::from_secs_f64(total as f64 / 1e6 / megabytes_per_second);
        while clock::now() < due {
            std::hint::spin_loop();
        }
    }
    Ok(total)
}
