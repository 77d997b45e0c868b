import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { releasedBuild } from '../../../test/support/releases/released-build.ts'
import { PREVIOUS_RELEASE, type BaselineOptions } from '../releases/previous-release.ts'

/** A build, as the setup of a contender names it. */
export interface NamedBuild {
  name: string
  program?: string
}

export const THIS_CHECKOUT: NamedBuild = { name: 'this checkout' }

/** A temporary folder for generated data and the sources of the baseline. An interrupted benchmark removes it too. */
export class Workspace implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-machines-'))
  readonly #remove = (): void => rmSync(this.folder, { recursive: true, force: true })
  #isKept = false
  #baseline: NamedBuild | undefined

  constructor() {
    process.once('exit', this.#remove)
  }

  /** Extracts the baseline at the first call. */
  async baseline({ baselineCommit }: BaselineOptions): Promise<NamedBuild> {
    const sources = join(this.folder, 'baseline')
    mkdirSync(sources, { recursive: true })
    this.#baseline ??= {
      name: baselineCommit ?? PREVIOUS_RELEASE.version,
      program: await releasedBuild(sources, baselineCommit ?? PREVIOUS_RELEASE.commit),
    }
    return this.#baseline
  }

  keep(): void {
    process.off('exit', this.#remove)
    this.#isKept = true
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove)
    if (!this.#isKept) this.#remove()
  }
}
