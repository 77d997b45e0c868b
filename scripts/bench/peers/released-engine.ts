import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { releasedBuild } from '../../../test/support/released-build.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import type { startShoal } from './shoal-engine.ts'

export const RELEASE = { version: '0.2.0', commit: '435fdb2' } as const

/** The last release from the history of this repository, with its own client, peers and copy of the jobs. */
export async function releasedShoal(): Promise<{ start: typeof startShoal } & AsyncDisposable> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(await tempFolder('release'))
  await releasedBuild(folder.path, RELEASE.commit)
  const url = pathToFileURL(join(folder.path, 'scripts/bench/peers/shoal-engine.ts'))
  const engine: { startShoal: typeof startShoal } = await import(url.href)
  return Object.assign(stack.move(), { start: engine.startShoal })
}
