//! The options for how nodes are connected and started, which `check` and `replay` share.

use std::time::Duration;

use clap::Args;
use sibcheck_simulator::plans::NetworkKind;

/// How the nodes of a program are connected and started.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// How nodes reach each other. simulated: through stdout and stdin. namespaces: also over their own sockets, each
    /// node in a network namespace, in real time (Linux, no root) [default: simulated, or that of a saved plan]
    #[arg(long, value_name = "KIND")]
    pub(super) network: Option<NetworkKind>,

    /// How long a node may take to respond to init, as in 30s [default: 10s, or 60s in namespaces]
    #[arg(long, value_name = "TIME", requires = "bin")]
    start_patience: Option<humantime::Duration>,
}

impl Arguments {
    pub(super) fn kind(&self) -> NetworkKind {
        self.network.unwrap_or_default()
    }

    pub(super) fn has_namespaces(&self) -> bool {
        self.kind() == NetworkKind::Namespaces
    }

    /// The timeout for `init` on a network.
    pub(super) fn start_patience(&self, network: NetworkKind) -> Duration {
        let default = if network == NetworkKind::Namespaces {
            60
        } else {
            10
        };
        self.start_patience
            .map_or(Duration::from_secs(default), Into::into)
    }
}
