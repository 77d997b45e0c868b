import { randomBytes } from 'node:crypto'
import { asFileId, fromWire, type FileId, type Transport } from '../../base/index.ts'
import { attemptOf } from '../run-identity.ts'
import { PEER } from '../config.ts'
import { commitOutput, holdOutput, mergeOutput } from '../messages/log-messages.ts'
import type { MeshLog } from './mesh-log.ts'

const FILE_ID_BYTES = 16

function newMarker(): FileId {
  return asFileId(randomBytes(FILE_ID_BYTES).toString('hex'))
}

/** Lets the log fence the commit of a submitted program. The commit's id begins with its client's session. */
function writerOf({ winner }: { winner: string }): { writer?: string } {
  return attemptOf(winner) === undefined ? {} : { writer: winner }
}

/** Extends the leases of a client's saved part files, and commits them atomically with one log entry. */
export function serveOutputCommits(transport: Transport, meshLog: MeshLog): void {
  transport.handle(commitOutput, async ({ head, signal }) => {
    const parts = head.parts.map(({ fileId, blockCount }) => ({ fileId: asFileId(fileId), blockCount }))
    const { path, winner, suffix, overwrite } = head
    const marker = newMarker()
    const command = {
      type: 'commit-output',
      path,
      winner,
      parts,
      suffix,
      overwrite,
      marker,
      ...writerOf(head),
    } as const
    const result = await meshLog.proposeDht(command, { signal })
    if (!result.ok) throw fromWire(result.error)
    return { files: result.files }
  })
  transport.handle(mergeOutput, async ({ head, signal }) => {
    const result = await meshLog.proposeDht(
      { type: 'merge-output', ...head, marker: newMarker(), ...writerOf(head) },
      { signal },
    )
    if (!result.ok) throw fromWire(result.error)
    return {}
  })
  transport.handle(holdOutput, async ({ head, signal }) => {
    const fileIds = head.fileIds.map(asFileId)
    const leaseMs = PEER.partLeaseMs
    const result = await meshLog.proposeDht({ type: 'extend-leases', fileIds, leaseMs }, { signal })
    if (!result.ok) throw fromWire(result.error)
    return { held: result.extended }
  })
}
