//! A protocol in which node 1 does everything, with the mistakes that users make.

use std::time::Duration;

use squall_sim::protocol::{Answer, Capability, Io, Operation, Protocol, Request, Store};

use crate::systems::mistake;

/// It is not `Clone`.
#[derive(Debug, Default)]
pub struct Lone {
    store: Store,
    pub pings: u64,
    last_ping: u128,
}

#[derive(Clone, Debug)]
pub struct Ping(u128);

impl Protocol for Lone {
    type Message = Ping;
    type Record = Request;

    const CANNOT: &'static [Capability] = &[Capability::Pause, Capability::Loss];
    const MARKS: &'static [&'static str] = &["recovered", "unheard_of"];

    fn start(records: Vec<Request>, io: &mut Io<'_, Self>) -> Self {
        let mut node = Self::default();
        if mistake() == "shifted" {
            io.random();
        }
        if matches!(mistake(), "unlucky" | "shifted") && io.random().is_multiple_of(32) {
            io.fail("bad luck");
        }
        if !records.is_empty() {
            io.mark("recovered");
        }
        records.iter().for_each(|request| drop(node.store.apply(&request.operation)));
        if io.me() == 1 && mistake() != "modest" {
            io.leads(1);
            io.wake_after(Duration::from_millis(100));
        }
        node
    }

    fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
        match mistake() {
            "lost" => io.redirect(request.id, Some(9)),
            _ if io.me() != 1 => io.redirect(request.id, Some(1)),
            "memory and k5"
                if matches!(
                    &request.operation, Operation::Get { key } if key == "k5"
                ) =>
            {
                io.answer(request.id, Answer::Value(None))
            }
            "memory" | "memory and k5" => self.written(request, io),
            "silent" => {}
            "refuses" => io.refuse(request.id),
            "panic" => io.send(1, Ping(0)),
            "loop" => loop {
                std::thread::park();
            },
            _ => io.write(&request),
        }
    }

    fn written(&mut self, request: Request, io: &mut Io<'_, Self>) {
        io.answer(request.id, self.store.apply(&request.operation));
    }

    fn timer(&mut self, io: &mut Io<'_, Self>) {
        let now = if mistake() == "clock" {
            std::time::UNIX_EPOCH.elapsed().expect("a clock")
        } else {
            io.now()
        };
        io.send_to_all(Ping(now.as_nanos()));
        io.wake_after(Duration::from_millis(100));
    }

    fn message(&mut self, _: u64, Ping(sent): Ping, io: &mut Io<'_, Self>) {
        if std::mem::replace(&mut self.last_ping, sent) == sent && mistake() == "echo" {
            io.fail("an echo");
        }
        self.pings += u64::from(sent > 0);
    }

    fn invariant(nodes: &[(u64, &Self)]) -> Result<(), String> {
        let pinged = nodes.iter().find(|(_, node)| node.pings == 2 && mistake() == "pinged");
        pinged.map_or(Ok(()), |(number, _)| Err(format!("node {number} was pinged twice")))
    }
}
