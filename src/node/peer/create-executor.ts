import { resolve } from 'node:path'
import { asBlockId, asPeerId, hasLabels } from '../../base/index.ts'
import { type FileService, BLOCK_STORE_DEFAULTS } from '../../dht/index.ts'
import { isLoopback, MESH_KEY_FILE } from '../../net/client.ts'
import { PEER } from '../config.ts'
import { replicaTargets } from '../executor/cache/replica-targets.ts'
import { isOnOtherHost } from '../peer-location.ts'
import { Executor } from '../executor/executor.ts'
import type { DeferredReplies } from '../jobs/leader/deferred-replies.ts'
import { ProgramHost, type ProgramHostParts } from '../jobs/runs/program-host.ts'
import type { MembersView } from '../status/members-view.ts'
import { defaultTaskIsolation, defaultWorkers, thisMachine } from '../machine.ts'
import { memoryBudget, type MemoryBudget } from './memory-budget.ts'
import { storePart } from '../executor/results/store-part.ts'
import type { PeerOptions } from '../peer-options.ts'
import type { ExecutorPorts } from '../executor/executor-options.ts'
import type { PeerCore } from './peer-core.ts'

export interface PeerCapacity {
  workers: number
  budget: MemoryBudget
}

interface ExecutorServices extends Pick<ExecutorPorts, 'deliver' | 'readFile'> {
  files: FileService
  members: MembersView
  answers: DeferredReplies
}

/** Sizes the executor from the options, with defaults that fit this machine. */
export function executorCapacity(options: PeerOptions): PeerCapacity {
  const machine = thisMachine()
  const workers = options.workers ?? defaultWorkers(machine, options)
  return { workers, budget: memoryBudget(options, workers, machine) }
}

/** Creates a peer's executor, and connects its ports to the peer's other services. */
export function createExecutor(
  { options, directory, base, meshLog, log }: PeerCore,
  { workers, budget }: PeerCapacity,
  { files, members, answers, deliver, readFile }: ExecutorServices,
): Executor {
  const { transport } = base
  const { self } = transport
  return new Executor(
    {
      transport,
      leader: () => meshLog.log.leader()?.peerId,
      isFar: peer => isOnOtherHost(meshLog.state.members.member(self), meshLog.state.members.member(peer)),
      hostOf: peer => meshLog.state.members.member(asPeerId(peer))?.labels.host,
      readSmallBlocks: (blockIds, signal, onRemote) =>
        files.smallBlocks.readFirst(blockIds.map(asBlockId), { signal, onRemote }),
      readBlock: (blockId, range, _holders, signal) =>
        files.readPlanned(asBlockId(blockId), { ...range, signal }),
      readFile,
      putPart: (part, source) => storePart(files, part, source),
      draftBlockBytes: () => files.draftBlockBytes(),
      nameOf: peer => meshLog.state.members.member(peer)?.name ?? peer,
      replicaTargets: key => replicaTargets(self, members.replicaTargets(), key),
      deliver,
      withAnswer: ready => answers.take(ready),
      peers: () => members.live(),
      log: log.child({ part: 'executor' }),
    },
    {
      name: base.name,
      temporary: options.temporary,
      workers,
      ...(hasLabels(options.resources) && { resources: options.resources }),
      tasks: options.tasks ?? defaultTaskIsolation(),
      ...(options.packages === undefined ? {} : { packages: options.packages }),
      packagesDiskBytes: options.packagesDiskBytes,
      dataDirectory: directory.path,
      outputDirectory: directory.outputPath,
      ...budget,
      cacheDiskBytes: options.cacheDiskBytes ?? PEER.cacheDiskBytes,
      diskReserveBytes: options.diskReserveBytes ?? BLOCK_STORE_DEFAULTS.diskReserveBytes,
    },
  )
}

/** Creates the executor's counterpart for submitted programs. They have processes of their own, and take no worker. */
export function createProgramHost(
  { directory, base: { transport, meshId }, meshLog, log }: PeerCore,
  files: ProgramHostParts['files'],
  bundles: ProgramHostParts['bundles'],
): ProgramHost {
  const keyFile = resolve(directory.path, MESH_KEY_FILE)
  const location = (): { address: string; keyFile: string } => {
    const addresses = transport.listening()
    return { address: addresses.find(isLoopback) ?? addresses[0] ?? '', keyFile }
  }
  const { self } = transport
  return new ProgramHost({
    self,
    meshId,
    meshLog,
    files,
    bundles,
    location,
    log: log.child({ part: 'runs' }),
  })
}
