/** Types for the used part of the module `ws`, which Bun has built in. */
declare module "ws" {
  import type { IncomingMessage } from "node:http";
  import type { Socket } from "node:net";

  export class WebSocket {
    on(event: "message", listener: (message: Buffer) => void): void;
    on(event: "close", listener: () => void): void;
    on(event: "error", listener: (error: Error) => void): void;
    /** Without `fin`, the next call continues the message. */
    send(text: string, options: { fin: boolean }): void;
    ping(): void;
    /** Stops reading from the socket. */
    pause(): void;
    resume(): void;
  }

  export class WebSocketServer {
    constructor(options: {
      noServer: true;
      clientTracking: false;
      perMessageDeflate: false;
      /** Longest message. A longer one closes the connection with code 1009. */
      maxPayload: number;
      /** Returns the protocol to answer with, of those that the client offers. */
      handleProtocols: (protocols: Set<string>) => string | false;
    });
    /** Answers the handshake. `accept` is not called if it is invalid. */
    handleUpgrade(
      request: IncomingMessage,
      socket: Socket,
      head: Buffer,
      accept: (webSocket: WebSocket) => void,
    ): void;
  }
}
