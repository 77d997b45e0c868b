/**
 * Reads, writes and mirrors tables of PostgreSQL. Only the program connects, and values travel as the text of COPY between
 * PostgreSQL and DuckDB. The API loads this folder on first use.
 *
 * Read first: `source-snapshot.ts`, `extract.ts`, `save.ts`, `mirror/mirror.ts`.
 */
export { mirrorPostgres } from './mirror/mirror.ts'
export { storedPosition } from './mirror/mirror-position.ts'
export { isStoredAs } from './postgres-types.ts'
export { ReadSource } from './read-source.ts'
export { PostgresSave, type SavedRows } from './save.ts'
export { selectionOf } from './selection.ts'
