import { readFileSync } from 'node:fs'
import { zstdDecompressSync } from 'node:zlib'
import { expect } from 'vitest'
import { CliMesh } from '../cli/cli-mesh.ts'
import type { CommandResult } from '../cli/cli-process.ts'
import { unpackTar } from './tar.ts'

const FIXTURES = new URL('../../fixtures/', import.meta.url)

export function fixtureText(path: string): string {
  return readFileSync(new URL(path, FIXTURES), 'utf8')
}

export async function unpackFixture(archive: string, folder: string): Promise<void> {
  await unpackTar(zstdDecompressSync(readFileSync(new URL(archive, FIXTURES))), folder)
}

export function upTo(length: number): number[] {
  return Array.from({ length }, (_, n) => n)
}

/** The peers of this checkout on the data directories that a release has left. The fixture's README lists their contents. */
export class StoredMesh extends CliMesh {
  readonly #fixture: string

  /** @param fixture A folder of `test/fixtures`. */
  constructor(fixture: string) {
    super('compatibility')
    this.#fixture = fixture
  }

  /** @param options Further ones for `shoal up`. */
  async open(...options: string[]): Promise<void> {
    await unpackFixture(`${this.#fixture}/mesh.tar.zst`, this.cwd)
    await this.up('--workers', '1', '--http', '127.0.0.1:0', ...options)
  }

  /** Runs a command that must succeed. */
  async succeed(...args: string[]): Promise<CommandResult> {
    const ran = await this.run(...args)
    expect(ran, ran.stderr).toMatchObject({ code: 0 })
    return ran
  }

  /** @param count The number of files whose checksums the fixture has. */
  async expectChecksums(count: number): Promise<void> {
    const sums = fixtureText(`${this.#fixture}/checksums.txt`)
    const paths = sums.split('\n').flatMap(line => line.split('  ')[1] ?? [])
    expect(paths).toHaveLength(count)
    expect((await this.succeed('fs', 'checksum', ...paths)).stdout).toBe(sums)
  }
}
