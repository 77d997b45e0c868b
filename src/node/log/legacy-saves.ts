import { z } from 'zod'
import { asFileId, fromWire, message, type Transport } from '../../base/index.ts'
import type { FileService, FileSource, WriteOptions } from '../../dht/index.ts'
import { partName, type TaskId } from '../../rdd/index.ts'
import type { MeshLog } from './mesh-log.ts'
import { commitFields } from './output-commits.ts'

/**
 * The protocol of plain saves that only clients 0.2.0 to 0.4.0 use. Each task leaves its part file open under a lease.
 * The client renews the leases, and then commits the files by their ids. A mesh has 10,000 leases, so such a save
 * cannot have more partitions.
 */

/** How long a part file waits for the rest of its dataset. */
const PART_LEASE_MS = 600_000
const HELD_PARTS_MAX = 1_000

const holdOutput = message({
  name: 'node.output.hold',
  from: 'everyone',
  request: z.object({ fileIds: z.array(z.string().max(64)).max(HELD_PARTS_MAX) }),
  reply: z.object({ held: z.int().nonnegative() }),
})

const commitOutput = message({
  name: 'node.output.commit',
  from: 'everyone',
  request: z.object({
    path: z.string(),
    /** The commit's id. A retry with the same id gets the original result. */
    winner: z.string(),
    suffix: z.string().max(64),
    overwrite: z.boolean(),
    parts: z.array(z.object({ fileId: z.string(), blockCount: z.int().nonnegative() })),
  }),
  reply: z.object({ files: z.number() }),
})

/** The result row of a task. `file` holds the id of its open file and the number of its blocks. */
export interface LeasedPart {
  file: string
  bytes: number
}

/** @param directory The path of the save, which does not exist before the commit. */
export async function storeLeasedPart(
  files: Pick<FileService, 'writeOpen'>,
  { directory, jobId, id }: { directory: string; jobId: string; id: TaskId },
  source: FileSource,
  options: WriteOptions,
): Promise<LeasedPart> {
  const name = `${partName(id.partition, '')}.${id.term}.${id.attempt}`
  const path = `${directory}/_attempts/${jobId.replaceAll('/', '-')}/${name}`
  const leased = { ...options, parents: true, leaseMs: PART_LEASE_MS }
  const { fileId, blockCount, bytes } = await files.writeOpen(path, source, leased)
  return { file: `${fileId} ${blockCount}`, bytes }
}

export function serveLeasedSaves(transport: Transport, meshLog: MeshLog): void {
  transport.handle(holdOutput, async ({ head, signal }) => {
    const leases = { fileIds: head.fileIds.map(asFileId), leaseMs: PART_LEASE_MS }
    const result = await meshLog.proposeDht({ type: 'extend-leases', ...leases }, { signal })
    if (!result.ok) throw fromWire(result.error)
    return { held: result.extended }
  })
  transport.handle(commitOutput, async ({ head, signal }) => {
    const parts = head.parts.map(({ fileId, blockCount }) => ({ fileId: asFileId(fileId), blockCount }))
    const command = { type: 'commit-output', ...head, parts, ...commitFields(head) } as const
    const result = await meshLog.proposeDht(command, { signal })
    if (!result.ok) throw fromWire(result.error)
    return { files: result.files }
  })
}
