/**
 * Media type of a protobuf message that follows its length as a varint. Without the length, a body
 * that was cut off between two fields would be a valid message.
 */
export const DELIMITED_PROTOBUF = "application/x-protobuf;delimited=true";
