// A version of a subject in the Schema Registry's API.

import { indent } from "../json-text";

export interface Version {
  subject: string;
  version: number;
  id: number;
  /** Missing for Avro. */
  schemaType?: string;
  schema: string;
  references?: { name: string; subject: string; version: number }[];
}

/** Returns the schema on several lines, so that it can be read and compared. */
export function textOf({ schema, schemaType }: Version): string {
  return `${(schemaType === "PROTOBUF" ? schema : indent(schema)).trimEnd()}\n`;
}
