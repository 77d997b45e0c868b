import { hash } from 'node:crypto'
import { mkdirSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import { processExists } from '../../base/process/process-exists.ts'
import { temporaryFileError } from '../../base/process/temporary-folder.ts'

let shared: string | undefined

/**
 * The path prefix of this process's temporary DuckDB folders. A killed process cannot clean up, so the names include
 * the pid, and the first call removes the folders of dead processes.
 */
export function temporaryPrefix(): string {
  if (shared === undefined) {
    shared = `shoal-sql-${hash('sha256', hostname() + pidNamespace()).slice(0, 8)}-`
    removeAbandoned(shared)
  }
  return join(tmpdir(), `${shared}${process.pid}-`)
}

/** Creates a DuckDB folder: a client's is in the temporary directory, a task's in its peer's data directory. */
export function makeSandbox(directory: string): void {
  try {
    mkdirSync(dirname(directory), { recursive: true })
    mkdirSync(directory, { mode: 0o700 })
  } catch (error) {
    throw dirname(directory) === resolve(tmpdir()) ? temporaryFileError(error) : error
  }
}

/** Cleaning up must not fail a query, whatever is missing or belongs to another user. */
function removeAbandoned(prefix: string): void {
  const names = orUndefined(() => readdirSync(tmpdir())) ?? []
  for (const name of names) {
    if (name.startsWith(prefix) && !processExists(Number.parseInt(name.slice(prefix.length), 10)))
      orUndefined(() => rmSync(join(tmpdir(), name), { recursive: true, force: true }))
  }
}

/** Containers may share a temporary directory without seeing each other's processes. */
function pidNamespace(): string {
  return orUndefined(() => readlinkSync('/proc/self/ns/pid')) ?? ''
}
