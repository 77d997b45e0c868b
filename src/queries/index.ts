/**
 * Runs the SQL that arrives over HTTP and PostgreSQL's protocol. A peer's main thread must never block, so each query is planned
 * in a child process, which is an ordinary client of the mesh. The peer limits these processes, and caches their results.
 *
 * Read first: `start-query.ts`, `result-cache.ts`, `query-pool.ts`, and `query-main.ts`, which is the child process.
 */
export { QueryPool } from './query-pool.ts'
export { ResultCache } from './result-cache.ts'
export type { QueryService } from './start-query.ts'
