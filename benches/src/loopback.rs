//! Measures the kernel baseline: `sendfile` from a cached file over the loopback interface to a discarding
//! reader. No broker can serve a fetch faster or with less CPU.

use std::fs::OpenOptions;
use std::io::Read;
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use anyhow::{Context, anyhow, ensure};

use crate::wire::READ_BYTES;

/// Bytes per `sendfile` call.
const SEND_BYTES: usize = 8 << 20;

/// Sends the file to a reader and returns the bytes that arrived.
pub(crate) fn send(path: &Path) -> anyhow::Result<u64> {
    let file = OpenOptions::new().read(true).open(path).with_context(|| path.display().to_string())?;
    let size = file.metadata()?.len();
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let reader = std::thread::spawn(move || read_all(TcpStream::connect(address)?));
    let (stream, _) = listener.accept()?;
    let mut offset = 0;
    while offset < size {
        let sent = rustix::fs::sendfile(&stream, &file, Some(&mut offset), SEND_BYTES)?;
        ensure!(sent > 0, "{} became shorter", path.display());
    }
    drop(stream);
    reader.join().map_err(|_| anyhow!("the reader panicked"))?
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
