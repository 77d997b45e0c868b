import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  checkLinearizable,
  describeCheck,
  describeOperation,
  HistoryRecorder,
  lostFiles,
  NamespaceLoad,
  namespaceModel,
  wrongReads,
} from '../../../src/chaos/index.ts'
import type { Attachment } from '../../../src/chaos/namespace-client.ts'
import type { NamespaceLoadOptions } from '../../../src/chaos/namespace-load.ts'
import { attach } from '../../../src/node/index.ts'
import type { LocalCluster } from '../cluster/local-cluster.ts'

/** A folder for the histories, with one file per round. @default none */
const HISTORIES = process.env['SHOAL_HISTORIES']
const ATTACH_TIMEOUT_MS = 4_000

export interface ClusterLoadOptions extends Omit<NamespaceLoadOptions, 'recorder' | 'directory' | 'attach'> {
  /** Names the directory and the history. */
  name: string
}

/** Clients that change and read one directory through all peers of a cluster, and the history of their operations. */
export class ClusterLoad implements AsyncDisposable {
  readonly recorder: HistoryRecorder
  readonly #cluster: LocalCluster
  readonly #load: NamespaceLoad

  constructor(cluster: LocalCluster, { name, ...options }: ClusterLoadOptions) {
    this.#cluster = cluster
    this.recorder = new HistoryRecorder(historyFile(name))
    this.#load = new NamespaceLoad({
      ...options,
      recorder: this.recorder,
      directory: `/${name}`,
      attach: client => attachInTurn(cluster, client),
    })
  }

  acknowledged(): number {
    return this.#load.acknowledged()
  }

  async stop(): Promise<number> {
    return await this.#load.stop()
  }

  /**
   * Reads every file after the run, and checks the history.
   * @throws if an acknowledged file is missing, or the history is not linearizable.
   */
  async audit(): Promise<void> {
    const mesh = await this.#cluster.connect()
    try {
      await this.#load.audit(mesh.fs)
    } finally {
      await mesh.close()
    }
    const history = this.recorder.operations()
    const lost = lostFiles(history)
    if (lost.length > 0) throw new Error(`acknowledged and lost: ${lost.join(', ')}`)
    const wrong = wrongReads(history)
    if (wrong.length > 0) throw new Error(`never written: ${wrong.map(describeOperation).join('; ')}`)
    const result = checkLinearizable(namespaceModel, history)
    if (result.verdict !== 'linearizable') throw new Error(describeCheck(result))
  }

  /** Stops the clients, which would otherwise keep running after a failed test. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    this.recorder[Symbol.dispose]()
  }
}

function historyFile(name: string): { file?: string } {
  if (HISTORIES === undefined) return {}
  mkdirSync(HISTORIES, { recursive: true })
  return { file: join(HISTORIES, `${name.replaceAll('/', '-')}.jsonl`) }
}

/** Attaches to the peer at index `first`, and to the next peer on each retry. */
function attachInTurn(cluster: LocalCluster, first: number): (signal: AbortSignal) => Promise<Attachment> {
  let turn = first
  return async signal => {
    const peer = cluster.peers[turn++ % cluster.peers.length]!
    return await attach({
      peers: [...peer.addresses],
      meshKey: cluster.key,
      timeoutMs: ATTACH_TIMEOUT_MS,
      signal,
    })
  }
}
