import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ShoalError } from '../../base/index.ts'
import { PEER } from '../config.ts'
import type { DataDirectory } from './data-directory.ts'
import { IDENTITY_FILE } from '../../net/security/identity.ts'
import { isErrno } from '../../net/security/secret-file.ts'

/** The directory itself, and entries in it that stay the same file while the peer runs. */
const WATCHED = ['.', 'meta', 'blocks', IDENTITY_FILE] as const

/**
 * Notices when the data directory was removed or replaced. A process can write and sync open files long after
 * somebody has removed them, so the peer would acknowledge writes that are gone when it ends.
 */
export class DirectoryGuard implements Disposable {
  readonly #path: string
  readonly #known: ReadonlyMap<string, string>
  readonly #timer: NodeJS.Timeout
  readonly lost: Promise<ShoalError<'DATA_DIR_LOST'>>
  #checking = false

  /** Remembers the directory as it is now, and looks again every `everyMs`. */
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

  /**
   * Resolves with the error when the directory is not the same any more. A disk that does not answer is no such
   * error. Never rejects.
   */
  async check(): Promise<ShoalError<'DATA_DIR_LOST'> | undefined> {
    for (const [name, known] of this.#known) {
      const file = join(this.#path, name)
      try {
        if ((await identityOf(file)) !== known) return dataDirLost(this.#path, `${file} is not what it was`)
      } catch (error) {
        if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR') || isErrno(error, 'ESTALE'))
          return dataDirLost(this.#path, `${file} is gone`)
      }
    }
    return undefined
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }
}

/**
 * Device and inode number of a path: the same as long as it is the same file, wherever it is moved. As text, because
 * the numbers may not fit a double.
 */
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
