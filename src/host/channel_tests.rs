//! Tests of the channel, with the real node program on this machine and with hosts that send anything.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncWriteExt as _, duplex, empty, sink};

use super::channel::{Channel, Closed, OUTPUT_LIMIT, Start};
use super::frame::Framed;
use super::{Call, Command};
use crate::message::Message;
use crate::protocol::{Request, Response};

/// Starts the node program after a login script.
fn open(login: &str) -> Channel {
    let start = Start::new().unwrap();
    let mut shell = tokio::process::Command::new("/bin/sh");
    shell.args(["-c", &format!("{login}\n{}", start.framed.bootstrap)]);
    let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let (stdin, stdout, stderr) =
        (child.stdin.take().unwrap(), child.stdout.take().unwrap(), child.stderr.take().unwrap());
    Channel::open(start, child, stdin, stdout, stderr)
}

fn shell(command: &str) -> Call {
    Call::new(Message::default(), Request::Shell { command: command.to_owned(), output_limit: 1 << 20 })
}

#[tokio::test]
async fn a_script_gets_its_input_byte_for_byte_after_a_noisy_login() {
    let channel = open(r#"printf '{"id": 1}\nWelcome'; head -c 200000 /dev/zero >&2"#);
    let input: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    let framed =
        Framed::new(&Command::new("test", Message::default(), "cat; printf %s \"$1\" >&2; exit 3").arg("it's\n"))
            .unwrap();
    let (response, mut stdout) =
        channel.send(&shell(&framed.bootstrap), &[framed.head.clone(), input.clone()].concat()).await.unwrap();
    let Response::Shell { stdout_bytes, overflow: false, .. } = response else { panic!("{response:?}") };
    let stderr = stdout.split_off(stdout_bytes);
    let output = framed.answer(stdout, stderr).unwrap();
    assert_eq!((output.code, output.errors().as_str()), (3, "it's\n"));
    assert!(output.stdout == input);
}

#[tokio::test]
async fn requests_overlap() {
    let (channel, directory) = (open(""), tempfile::tempdir().unwrap());
    let fifo = directory.path().join("fifo").display().to_string();
    channel.send(&shell(&format!("mkfifo {fifo}")), &[]).await.unwrap();
    // Neither of them can finish before the other has started.
    let (reader, writer) = (shell(&format!("cat {fifo}")), shell(&format!("printf second >{fifo}")));
    let (read, written) = tokio::join!(channel.send(&reader, &[]), channel.send(&writer, &[]));
    assert_eq!((read.unwrap().1, written.unwrap().1), (b"second".to_vec(), Vec::new()));
}

#[tokio::test]
async fn the_host_stops_a_script_at_its_limits() {
    let channel = open("");
    let slow = channel.send(&shell("sleep 60").timeout(Duration::from_secs(1)), &[]).await.unwrap();
    assert!(matches!(slow.0, Response::Shell { code: 124, .. }), "{slow:?}");
    let flood = channel.send(&shell("yes"), &[]).await.unwrap();
    assert!(matches!(flood.0, Response::Shell { overflow: true, .. }) && flood.1.is_empty(), "{flood:?}");
}

#[tokio::test]
async fn a_request_without_the_lock_is_refused() {
    let call = Call { fence: Some("no-run-has-this-token".into()), ..shell("echo performed") };
    assert_eq!(open("").send(&call, &[]).await, Ok((Response::Fenced, Vec::new())));
}

#[tokio::test]
async fn a_failed_start_is_told_apart_from_a_lost_program() {
    let refused = open("echo 'sudo: a password is required' >&2; exit 1").send(&shell("true"), &[]).await;
    assert_eq!(refused, Err(Closed::NotStarted("sudo: a password is required".to_owned())));
    // The parent of `timeout` is the node program.
    let channel = open("");
    assert_eq!(channel.send(&shell("kill -9 $(cut -d ' ' -f 4 /proc/$PPID/stat)"), &[]).await, Err(Closed::Lost));
    assert_eq!(channel.closed(), Some(Closed::Lost));
}

/// Returns the result of a request to a host that sends `output` after the ready mark.
async fn hostile(output: Vec<u8>) -> Result<(Response, Vec<u8>), Closed> {
    let (start, (mut host, stdout)) = (Start::new().unwrap(), duplex(1 << 16));
    let ready = format!("\n{}\n", start.ready_mark);
    tokio::spawn(async move { host.write_all(&[ready.into_bytes(), output].concat()).await });
    Channel::open(start, (), sink(), stdout, empty()).send(&shell("true"), &[]).await
}

#[tokio::test]
async fn a_truncated_or_invalid_response_is_never_a_result() {
    let whole = b"{\"id\":1,\"response\":\"done\",\"bytes\":3}\nabc";
    assert_eq!(hostile(whole.to_vec()).await, Ok((Response::Done, b"abc".to_vec())));
    for length in 0..whole.len() {
        assert_eq!(hostile(whole[..length].to_vec()).await, Err(Closed::Lost), "cut at {length}");
    }
    assert_eq!(hostile(b"{\"id\":7,\"response\":\"done\",\"bytes\":0}\n".to_vec()).await, Err(Closed::Lost));
    assert_eq!(hostile(b"{\"id\":1,\"response\":\"done\",\"bytes\":99999999999}\n".to_vec()).await, Err(Closed::Flood));
    assert_eq!(hostile(vec![b'['; usize::try_from(OUTPUT_LIMIT).unwrap() + 1]).await, Err(Closed::Flood));
}
