import { fork } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { releasedBuild } from '../../../test/support/releases/released-build.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { HostProcess } from '../machines/host-process.ts'
import { PREVIOUS_RELEASE, RELEASE_NAME } from '../releases/previous-release.ts'
import type { Contender, Engine, Turn } from './engine.ts'
import type { Request } from './released-engine-main.ts'

/** The previous release from the history of this repository, with its own Node, client, peers and copy of the jobs. */
export async function releasedShoal(): Promise<Contender & AsyncDisposable> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(await tempFolder('release'))
  const program = await releasedBuild(folder.path, PREVIOUS_RELEASE.commit)
  const workloads: { JOB_NAMES: readonly string[] } = await import(
    pathToFileURL(join(folder.path, 'scripts/bench/peers/workloads.ts')).href
  )
  const main = join(import.meta.dirname, 'released-engine-main.ts')
  const child = fork(main, [folder.path], { execPath: nodeOf(program), serialization: 'advanced' })
  const engine = stack.use(new HostProcess<Request, Turn>(RELEASE_NAME, child))
  return Object.assign(stack.move(), {
    name: RELEASE_NAME,
    async start(): Promise<Engine> {
      await engine.ask({ kind: 'start' })
      return {
        name: RELEASE_NAME,
        run: order => engine.ask({ kind: 'run', order }),
        [Symbol.asyncDispose]: async () => void (await engine.ask({ kind: 'stop' })),
      }
    },
    jobs: workloads.JOB_NAMES,
  })
}
