/** A longer lease is a timer for data, such as an event of Kubernetes or a session. */
export const HEARTBEAT_SECONDS_MAX = 600;
