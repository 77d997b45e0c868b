import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'

/** A small mounted file system, which tests can really fill. Needs root. */
export class SmallDisk implements Disposable {
  readonly path: string
  /** An exit handler, so that an interrupted test run leaves nothing mounted. */
  readonly #unmountNow = (): void => this[Symbol.dispose]()

  private constructor(path: string) {
    this.path = path
    process.once('exit', this.#unmountNow)
  }

  static arePossible(): boolean {
    return process.platform === 'linux' && process.getuid?.() === 0
  }

  /** @param path The mount point, which must not exist yet. */
  static mount(path: string, sizeBytes: number): SmallDisk {
    mkdirSync(path)
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${sizeBytes}`, 'shoal-test', path])
    return new SmallDisk(path)
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#unmountNow)
    try {
      // Unmount lazily, because a process that was just killed may still have files open.
      execFileSync('umount', ['--lazy', this.path], { stdio: 'ignore' })
    } catch {
      // Unmounted already.
    }
  }
}
