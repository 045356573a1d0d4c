//! The form of a [`Schema`] in dialect files and plans. It has keys for which that released struct has no field.

use serde::{Deserialize, Serialize};

use super::{ContextForm, ReadSchema, Schema, WriteSchema};
use crate::workloads::MembershipSchema;

/// The top level of a dialect file.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SchemaFile {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    clocks: Option<ContextForm>,
    #[serde(skip_serializing_if = "Option::is_none")]
    siblings: Option<bool>,
    read: ReadSchema,
    write: WriteSchema,
    #[serde(skip_serializing_if = "Option::is_none")]
    resolve: Option<WriteSchema>,
    #[serde(skip_serializing_if = "Option::is_none")]
    delete: Option<WriteSchema>,
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<MembershipSchema>,
}

impl From<SchemaFile> for Schema {
    fn from(mut file: SchemaFile) -> Self {
        file.read.values.has_siblings = file.siblings;
        Self {
            name: file.name,
            clocks: file.clocks,
            read: file.read,
            write: file.write,
            resolve: file.resolve,
            delete: file.delete,
            members: file.members,
        }
    }
}

impl From<Schema> for SchemaFile {
    fn from(schema: Schema) -> Self {
        Self {
            siblings: schema.keeps_siblings(),
            name: schema.name,
            clocks: schema.clocks,
            read: schema.read,
            write: schema.write,
            resolve: schema.resolve,
            delete: schema.delete,
            members: schema.members,
        }
    }
}
