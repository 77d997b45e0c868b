import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { releasedBuild } from '../../../test/support/released-build.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import type { startShoal } from './shoal-engine.ts'

export const RELEASE = { version: '0.2.0', commit: '435fdb2' } as const

interface Release extends AsyncDisposable {
  start: typeof startShoal
  /** The jobs that it had. */
  jobs: readonly string[]
}

/** The last release from the history of this repository, with its own client, peers and copy of the jobs. */
export async function releasedShoal(): Promise<Release> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(await tempFolder('release'))
  await releasedBuild(folder.path, RELEASE.commit)
  const urlOf = (file: string): string => pathToFileURL(join(folder.path, 'scripts/bench/peers', file)).href
  const engine: { startShoal: typeof startShoal } = await import(urlOf('shoal-engine.ts'))
  const workloads: { JOB_NAMES: readonly string[] } = await import(urlOf('workloads.ts'))
  return Object.assign(stack.move(), { start: engine.startShoal, jobs: workloads.JOB_NAMES })
}
