import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { releasedBuild } from '../../../test/support/releases/released-build.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { PREVIOUS_RELEASE, RELEASE_NAME } from '../releases/previous-release.ts'
import type { Contender } from './engine.ts'
import type { startShoal } from './shoal-engine.ts'

/** The previous release from the history of this repository, with its own client, peers and copy of the jobs. */
export async function releasedShoal(): Promise<Contender & AsyncDisposable> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(await tempFolder('release'))
  await releasedBuild(folder.path, PREVIOUS_RELEASE.commit)
  const urlOf = (file: string): string => pathToFileURL(join(folder.path, 'scripts/bench/peers', file)).href
  const engine: { startShoal: typeof startShoal } = await import(urlOf('shoal-engine.ts'))
  const workloads: { JOB_NAMES: readonly string[] } = await import(urlOf('workloads.ts'))
  return Object.assign(stack.move(), {
    name: RELEASE_NAME,
    start: async () => ({ ...(await engine.startShoal(1)), name: RELEASE_NAME }),
    jobs: workloads.JOB_NAMES,
  })
}
