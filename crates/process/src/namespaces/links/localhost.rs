//! Lets a port on localhost belong to one node: the others send its packets over their link to that node.
//!
//! Each peer has a routing table with one route, and a rule for each of its ports selects that table. Addresses are not
//! translated, so a server that listens on localhost alone is reached too.

use std::{io, net::Ipv4Addr};

use netlink_packet_core::NLM_F_CREATE;
use netlink_packet_route::{
    AddressFamily, RouteNetlinkMessage as Request,
    rule::{RuleAction, RuleAttribute, RuleMessage, RulePortRange},
};

use super::{Host, LOCAL_TABLE, set_parameter};

/// The routing table for the ports of a peer.
pub(super) const fn table_of(peer: u8) -> u8 {
    peer + 1
}

fn rule(priority: u32, table: u8) -> RuleMessage {
    let mut rule = RuleMessage::default();
    rule.header.family = AddressFamily::Inet;
    rule.header.action = RuleAction::ToTable;
    rule.header.table = table;
    rule.attributes = vec![RuleAttribute::Priority(priority)];
    rule
}

impl Host {
    /// Assigns these ports to the nodes in turn. This thread must be in the node's namespace.
    pub(super) fn share_localhost(&self, ports: &[u16], nodes: u8) -> io::Result<()> {
        for devices in ["all", "default"] {
            for (name, value) in [
                ("route_localnet", "1"),
                ("accept_local", "1"),
                ("rp_filter", "0"),
            ] {
                set_parameter(&format!("conf/{devices}/{name}"), value)?;
            }
        }
        // The rule for local addresses has to come after the new ones.
        self.call(Request::NewRule(rule(2, LOCAL_TABLE)), NLM_F_CREATE)?;
        self.call(Request::DelRule(rule(0, LOCAL_TABLE)), 0)?;
        for (owner, &port) in (0..nodes)
            .cycle()
            .zip(ports)
            .filter(|(owner, _)| *owner != self.position)
        {
            let mut rule = rule(1, table_of(owner));
            rule.header.dst_len = 32;
            rule.attributes.extend([
                RuleAttribute::Destination(Ipv4Addr::LOCALHOST.into()),
                RuleAttribute::DestinationPortRange(RulePortRange::new(port, port)),
            ]);
            self.call(Request::NewRule(rule), NLM_F_CREATE)?;
        }
        Ok(())
    }
}
