import { readdir, realpath, stat, unlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { setTimeout as wait } from 'node:timers/promises'
import { ShoalError } from '../../base/index.ts'
import { isErrno } from '../../net/security/secret-file.ts'
import { LOCK_FILE } from './peer-entries.ts'
import { hasProc, startTimeOf, UNKNOWN_START, type ProcessRun } from './process-identity.ts'

/** `lock.<pid>.<start time>`: the name alone identifies the owner. */
const OWNER_NAME = /^lock\.(\d+)\.(\w+)$/
/** Two processes that start together may both fail at first, and a killed one keeps its lock until its memory is freed. */
const ATTEMPTS_MAX = 20
const RETRY_MS_MAX = 200
const SQLITE_BUSY = 5

/** The directories that this process has locked or is locking. A lock that nothing refers to would be collected, and so released. */
const held = new Map<string, DisposableStack>()

/**
 * The exclusive lock of a `DataDirectory`, which ends with its process, even after a crash. It is the kernel's lock on a file,
 * so it also keeps out containers that share the volume. A second, empty file names the owner, for commands that signal it.
 */
export class ProcessLock implements AsyncDisposable {
  readonly #ownerPath: string
  readonly #resources: DisposableStack

  private constructor(ownerPath: string, resources: DisposableStack) {
    this.#ownerPath = ownerPath
    this.#resources = resources
  }

  /** @throws DATA_DIR_LOCKED with the holder's pid; file system errors unchanged */
  static async acquire(directory: string): Promise<ProcessLock> {
    const real = await realpath(directory)
    if (held.has(real)) throw locked(directory, process.pid)
    const resources = new DisposableStack()
    held.set(real, resources)
    resources.defer(() => held.delete(real))
    try {
      resources.use(await waitForLock(real, directory))
      for (const name of await ownerNames(real)) await unlink(join(real, name)).catch(() => undefined)
      const ownerPath = join(real, `lock.${process.pid}.${startTimeOf(process.pid) ?? UNKNOWN_START}`)
      await writeFile(ownerPath, '', { mode: 0o600 })
      return new ProcessLock(ownerPath, resources)
    } catch (error) {
      resources.dispose()
      throw error
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#resources.disposed) return
    await unlink(this.#ownerPath).catch(() => undefined)
    this.#resources.dispose()
  }
}

/** The live process that holds the directory's lock, unless it is in another container. */
export async function lockHolder(directory: string): Promise<ProcessRun | undefined> {
  for (const name of await ownerNames(directory)) {
    const holder = await liveHolder(directory, name)
    if (holder !== undefined) return holder
  }
  return undefined
}

/** @param shown The directory as the user has named it. */
async function waitForLock(directory: string, shown: string): Promise<DatabaseSync> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    // Peers before 0.9.0 take no lock of the kernel, and are known only by the file that names them.
    const holder = await lockHolder(directory)
    if (holder !== undefined) throw locked(shown, holder.pid)
    const lock = await tryLock(join(directory, LOCK_FILE))
    if (lock !== undefined) return lock
    await wait(Math.random() * RETRY_MS_MAX)
  }
  const [name = ''] = await ownerNames(directory)
  throw locked(shown, Number(OWNER_NAME.exec(name)?.[1] ?? 0), ' of another container or machine')
}

/**
 * Node has no call for file locks, but SQLite holds one during a transaction. This one writes nothing, so it works on a full disk.
 * @returns undefined if another process has the lock
 */
async function tryLock(path: string): Promise<DatabaseSync | undefined> {
  // A static import would fail in other runtimes before they learn that Shoal needs Node.
  const { DatabaseSync } = await import('node:sqlite')
  await writeFile(path, '', { flag: 'wx', mode: 0o600 }).catch((error: unknown) => {
    if (!isErrno(error, 'EEXIST')) throw error
  })
  const database = new DatabaseSync(path)
  try {
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
    return database
  } catch (error) {
    database.close()
    if (error instanceof Error && 'errcode' in error && error.errcode === SQLITE_BUSY) return undefined
    throw error
  }
}

async function ownerNames(directory: string): Promise<string[]> {
  return (await readdir(directory).catch(() => [])).filter(name => OWNER_NAME.test(name))
}

async function liveHolder(directory: string, name: string): Promise<ProcessRun | undefined> {
  const [, pid, recorded] = OWNER_NAME.exec(name) ?? []
  const startTime = pid === undefined ? undefined : startTimeOf(Number(pid))
  if (startTime === undefined) return undefined
  const holder = { pid: Number(pid), startTime }
  if (startTime === recorded || startTime === UNKNOWN_START) return holder
  if (recorded !== UNKNOWN_START) return undefined
  // Without /proc, a lock has no start time if `ps` failed. A process younger than the file cannot be its holder.
  const file = await stat(join(directory, name)).catch(() => undefined)
  return file !== undefined && !hasProc && Number(startTime) * 1_000 <= file.mtimeMs ? holder : undefined
}

function locked(directory: string, pid: number, place = ''): ShoalError {
  return new ShoalError(
    'DATA_DIR_LOCKED',
    { directory, pid },
    `data directory ${directory} is in use by process ${pid}${place}: stop that peer or choose another directory`,
  )
}
