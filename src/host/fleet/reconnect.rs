//! Replaces the connection to a host that has rebooted, while the run keeps its connections to the other hosts.

use super::{CONNECT_LIMIT, Fleet, Host, Ordering, PATIENCE};
use crate::cluster::NodeName;
use crate::host::{HostError, Transport};

impl Host {
    /// Returns the connection in use.
    pub(super) fn transport(&self) -> &dyn Transport {
        self.successor.get().unwrap_or(self).transport.as_ref().as_ref()
    }

    /// Opens another connection to the same host, with the same check of its host key. Its commands do not require the cluster lock.
    ///
    /// # Errors
    /// [`HostError`] says why the login failed.
    pub async fn connect_again(&self) -> Result<Self, HostError> {
        match self.ssh.as_deref() {
            Some((node, _)) => Self::connect(node, CONNECT_LIMIT).await,
            None => Ok(Self { fence: None, successor: std::sync::Arc::default(), ..self.clone() }),
        }
    }
}

impl Fleet {
    /// Takes the connections and the failures of `newer` in place of its own for the same nodes. Neither fleet may hold the cluster lock.
    pub async fn replace(&mut self, mut newer: Self) {
        let is_replaced = |name: &NodeName| newer.hosts.contains_key(name) || newer.left_out.contains_key(name);
        let former = Self::new(self.hosts.extract_if(.., |name, _| is_replaced(name)).map(|(_, host)| host));
        self.left_out.retain(|name, _| !is_replaced(name));
        newer.left_out.append(&mut self.left_out);
        let hosts = std::mem::take(&mut self.hosts).into_values().chain(newer.hosts.into_values());
        *self = Self { left_out: newer.left_out, ..Self::new(hosts) };
        former.close().await;
    }

    /// Takes this run's lock through a connection from [`Host::connect_again`], and sends all further commands for that host through it.
    /// A connection can be replaced once in a run.
    ///
    /// # Errors
    /// [`HostError::Locked`] while another run holds the lock on that host. That run cannot get the other hosts, so it gives up.
    pub async fn rejoin(&self, connection: Host) -> Result<(), HostError> {
        if let Some(holder) = &self.holder {
            let held = connection.lock(holder, PATIENCE).await?;
            self.locks.borrow_mut().push(held);
        }
        if let Some(host) = self.hosts.get(&connection.name) {
            host.successor.get_or_init(|| connection);
            host.lost.store(0, Ordering::Relaxed);
            host.fenced.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}
