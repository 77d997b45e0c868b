import { afterAll, beforeAll, expect } from 'vitest'
import type { CliMesh } from '../cli/cli-mesh.ts'
import { shoal } from '../cli/cli-process.ts'
import { tempFolder } from '../temp-folder.ts'
import { releasedBuild } from './released-build.ts'

const COMMITS: Record<string, string> = { '0.6.0': '2ae96c56', '0.7.0': '6b0d4c45', '0.8.0': '0890df22' }
export const PREVIOUS = '0.8.0'

export const PEERS = ['p1', 'p2', 'p3']
/** Two workers, because a detached job occupies one for a whole rolling upgrade. */
export const UP = ['up', '--workers', '2', '--no-http']

/** For each release, which may have to install its dependencies. */
const EXTRACT_MS = 240_000

/** Extracts releases for the tests of a file. @returns the `shoal` command of each, once the tests run */
export function useReleases(versions: readonly string[]): Record<string, string> {
  const folders = new AsyncDisposableStack()
  const released: Record<string, string> = {}
  beforeAll(async () => {
    for (const version of versions)
      released[version] = await releasedBuild(
        folders.use(await tempFolder('release')).path,
        COMMITS[version]!,
      )
  }, versions.length * EXTRACT_MS)
  afterAll(() => folders.disposeAsync())
  return released
}

/** Runs a command that must succeed. @returns its standard output */
export async function run(program: string, { cwd }: CliMesh, ...args: string[]): Promise<string> {
  const ran = await shoal(args, { cwd, program, timeoutMs: 180_000 })
  expect(ran, `shoal ${args.join(' ')}: ${ran.stderr}`).toMatchObject({ code: 0 })
  return ran.stdout
}

export async function restart(
  mesh: CliMesh,
  name: string,
  program: string,
  ...flags: string[]
): Promise<void> {
  await run(program, mesh, 'stop', name)
  await run(program, mesh, ...UP, ...flags)
}
