import { attach } from '../../../src/node/index.ts'

/** The first argument of the process, as JSON. */
export interface RequesterSettings {
  addresses: readonly string[]
  meshKeyHex: string
  /** The name of the job, which never ends. */
  jobName: string
  tasks: number
}

/** A client process for tests that kill it. Sends `begun` over IPC when tasks run, and exits with its parent. */
const { addresses, meshKeyHex, jobName, tasks } = JSON.parse(process.argv[2] ?? '{}') as RequesterSettings

process.once('disconnect', () => process.exit(0))
const mesh = await attach({ peers: addresses, meshKey: Buffer.from(meshKeyHex, 'hex') })
mesh.onJobEvent(event => {
  if (event.type === 'progress' && event.progress.stages.some(stage => stage.running > 0))
    process.send?.('begun')
})
await mesh
  .range(0, tasks, 1, tasks)
  .map(number => {
    for (;;) if (number < 0) return number
  })
  .count({ name: jobName })
