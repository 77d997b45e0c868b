import { Socket } from 'node:net'

/** Whether this release of Node can move sockets between threads. */
export const TRANSFERS_SOCKETS = Object.getOwnPropertySymbols(Socket.prototype).some(({ description = '' }) =>
  /transfer/i.test(description),
)
