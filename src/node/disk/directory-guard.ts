import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ShoalError } from '../../base/index.ts'
import { PEER } from '../config.ts'
import type { DataDirectory } from './data-directory.ts'
import { IDENTITY_FILE } from '../../net/security/identity.ts'
import { isErrno } from '../../net/security/secret-file.ts'

/** The directory and the entries whose inodes never change while the peer runs. */
const WATCHED = ['.', 'meta', 'blocks', IDENTITY_FILE] as const

/**
 * Detects that a running peer's data directory was removed or replaced, upon which the peer fails. Writes and syncs to
 * unlinked files still succeed, so it would otherwise go on acknowledging writes that vanish when it exits.
 */
export class DirectoryGuard implements Disposable {
  readonly #path: string
  readonly #known: ReadonlyMap<string, string>
  readonly #timer: NodeJS.Timeout
  readonly lost: Promise<ShoalError<'DATA_DIR_LOST'>>
  #checking = false

  /** Records the current inodes, and checks them every `everyMs`. */
  static async start(
    { path }: Pick<DataDirectory, 'path'>,
    everyMs: number = PEER.directoryCheckMs,
  ): Promise<DirectoryGuard> {
    const known = await Promise.all(
      WATCHED.map(async name => [name, await identityOf(join(path, name))] as const),
    )
    return new DirectoryGuard(path, new Map(known), everyMs)
  }

  private constructor(path: string, known: ReadonlyMap<string, string>, everyMs: number) {
    this.#path = path
    this.#known = known
    const lost = Promise.withResolvers<ShoalError<'DATA_DIR_LOST'>>()
    this.lost = lost.promise
    this.#timer = setInterval(() => {
      if (this.#checking) return
      this.#checking = true
      void this.check().then(error => {
        this.#checking = false
        if (error !== undefined) lost.resolve(error)
      })
    }, everyMs)
    this.#timer.unref()
  }

  /** Resolves with an error if the directory was removed or replaced. Other I/O errors are ignored. Never rejects. */
  async check(): Promise<ShoalError<'DATA_DIR_LOST'> | undefined> {
    // Concurrent requests complete together, and so wake this thread less often.
    const changes = await Promise.all(
      Array.from(this.#known, ([name, known]) => changeOf(join(this.#path, name), known)),
    )
    const reason = changes.find(change => change !== undefined)
    return reason === undefined ? undefined : dataDirLost(this.#path, reason)
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }
}

async function changeOf(file: string, known: string): Promise<string | undefined> {
  try {
    return (await identityOf(file)) === known ? undefined : `${file} is not what it was`
  } catch (error) {
    const isGone = isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR') || isErrno(error, 'ESTALE')
    return isGone ? `${file} is gone` : undefined
  }
}

/** The device and inode numbers, which survive a rename. They are a string because they may not fit a double. */
async function identityOf(path: string): Promise<string> {
  const { dev, ino } = await stat(path, { bigint: true })
  return `${dev}:${ino}`
}

function dataDirLost(directory: string, reason: string): ShoalError<'DATA_DIR_LOST'> {
  return new ShoalError(
    'DATA_DIR_LOST',
    { directory, reason },
    `data directory ${directory} was removed or replaced while this peer ran: ${reason}. The peer stops: what it writes would be lost. ` +
      `Put the directory back and start it again, or start it with an empty one as a new peer.`,
  )
}
