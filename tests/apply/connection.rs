//! How a host's responses end a run: a lost connection, a timeout, an unsupported state format.

#![allow(clippy::unwrap_used, reason = "an unexpected result is a failure")]

use std::pin::Pin;

use futures_util::future::join_all;
use quorate::cluster::NodeName;
use quorate::host::{Answer, Call, Command, Hold, Host, HostError, STATE_FORMAT, Transport};
use quorate::message::Message;
use quorate::protocol::program;
use quorate::protocol::{Request, Response};

/// A node program that always gives this response, or is killed during every request.
struct Program(Option<Response>);

impl Transport for Program {
    fn run<'a>(&'a self, _: &'a Command) -> Answer<'a> {
        unreachable!()
    }

    fn call<'a>(&'a self, call: &'a Call) -> Answer<'a, Response> {
        Box::pin(async {
            tokio::task::yield_now().await;
            self.0.clone().ok_or_else(|| HostError::Lost { host: "db01".to_owned(), step: call.step.clone() })
        })
    }

    fn hold<'a>(&'a self, _: &'a Command) -> Hold<'a> {
        unreachable!()
    }

    fn close(self: Box<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async {})
    }
}

fn host(response: Option<Response>) -> Host {
    Host::new(NodeName::new("db01").unwrap(), Box::new(Program(response)))
}

async fn error_of(host: &Host) -> HostError {
    host.call(&Call::new(Message::default(), Request::ReadCertificates(Vec::new()))).await.unwrap_err()
}

#[tokio::test]
async fn requests_that_are_lost_together_count_as_one_loss() {
    let host = host(None);
    for round in 1..=4 {
        join_all((0..5).map(|_| error_of(&host))).await;
        assert_eq!(host.is_gone(), round == 4, "round {round}");
    }
}

#[tokio::test]
async fn a_refusal_or_a_timeout_on_the_host_is_an_error() {
    assert!(matches!(error_of(&host(Some(Response::TimedOut))).await, HostError::Timeout { .. }));
    let error = error_of(&host(Some(Response::UnsupportedState("2 3.1.0".to_owned())))).await;
    assert_eq!(error, HostError::NewerState { host: "db01".to_owned(), format: 2, writer: "3.1.0".to_owned() });
    assert!(program::modules().any(|(_, source)| source.contains(&format!("STATE_FORMAT = \"{STATE_FORMAT}\""))));
}
