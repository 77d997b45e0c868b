/**
 * Serves the stored tables to PostgreSQL's clients, read-only. The listener and its sessions run in the peer. Each query runs
 * in a query process, and `dialect` first translates one in PostgreSQL's SQL to Shoal's.
 *
 * Read first: `listener.ts`, `session/session.ts`, `mesh/translated-query.ts`, `dialect/analyzer.ts`.
 */
export { DATABASES } from './config.ts'
export { PostgresListener, type ListenerOptions } from './listener.ts'
export { isLoopbackHost } from './login.ts'
