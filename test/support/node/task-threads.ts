import { ShoalError } from '../../../src/base/index.ts'
import type { WorkerServices } from '../../../src/node/executor/pool/worker-services.ts'
import { WorkerProcesses } from '../../../src/node/executor/pool/worker-processes.ts'
import { WorkerThreads } from '../../../src/node/executor/pool/worker-threads.ts'
import { encodePlan, type JobRunner, type Plan } from '../../../src/rdd/index.ts'
import { SqlContext } from '../../../src/sql/index.ts'

/** The plan of an action, as a requester would send it. */
export async function planOf(action: (context: SqlContext) => Promise<unknown>): Promise<Uint8Array> {
  let plan: Plan | undefined
  const runner: JobRunner = {
    // Records the plan without running it.
    run(given) {
      plan = given
      throw new ShoalError('CANCELLED', { what: 'this run' })
    },
    forget() {},
  }
  const files = {
    resolveText: () => Promise.reject(new Error('no files here')),
    resolveFiles: () => Promise.reject(new Error('no files here')),
    keep: () => Promise.reject(new Error('no files here')),
    async *readStored() {},
    checkOutput: () => Promise.resolve(),
    stageOutput: () => Promise.reject(new Error('no files here')),
  }
  const context = new SqlContext({ runner, files })
  await action(context).catch(() => {})
  return encodePlan(plan!)
}

const services: WorkerServices = {
  async *readBlock() {},
  sendUpdates: () => Promise.resolve(),
  sendFilePiece: () => Promise.resolve(),
  readSmallBlocks: () => Promise.resolve([null]),
  async *fetchBuckets() {},
  reserveCache: () => Promise.resolve(true),
  cachePartition() {},
  usedPartition() {},
  async *fetchCached() {},
  taskOver() {},
  openDrafts: () => Promise.resolve(undefined),
  writeOutput: () => Promise.resolve(),
  onPrinted() {},
  onUncaught() {},
  onConsole() {},
  onWorkerEnd() {},
  profiles: { add() {} },
}

const SETTINGS = {
  dataDirectory: '/nowhere',
  self: 'p',
  memoryLimitBytes: 1 << 28,
  spillDirectory: '/nowhere',
  cacheDirectory: '/nowhere',
  diskReserveBytes: 0,
  packages: '/nowhere',
}

interface HostsOptions {
  workers?: number
  oldSpaceMb?: number
  services?: Partial<WorkerServices>
}

/** Stubs for the services that a peer gives its workers. They return no data, unless the test overrides them. */
export function servicesOf(given: Partial<WorkerServices> = {}): WorkerServices {
  return { ...services, ...given }
}

function optionsOf({ workers = 1, oldSpaceMb = 64, services: given = {} }: HostsOptions) {
  return {
    workers,
    oldSpaceMb,
    aloneOldSpaceMb: workers * oldSpaceMb,
    broadcastBytes: 1 << 20,
    memoryBytes: 1 << 28,
    settings: SETTINGS,
    services: servicesOf(given),
  }
}

/** Worker threads with stubbed services instead of a peer. */
export function threadsOf(options: HostsOptions = {}): WorkerThreads {
  return new WorkerThreads(optionsOf(options))
}

/** Like `threadsOf`, but with worker processes. */
export function processesOf(options: HostsOptions = {}): WorkerProcesses {
  return new WorkerProcesses({
    ...optionsOf(options),
    copiedBytes: 1 << 26,
    totalBytes: 1 << 30,
    memoryReserveBytes: 0,
  })
}
