import { hash } from 'node:crypto'
import { asFileId, fromWire, ShoalError, type FileId } from '../../base/index.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import { fileSettle } from '../messages/file-messages.ts'
import type { CommandOf, NamespaceResult, SessionSeq } from '../namespace/namespace-commands.ts'

/**
 * An attempt at a write commits under its client's session number. Settling proposes `abandon-file` under the same number,
 * so the session table applies whichever comes first, and gives its result to the other.
 */

/** Any peer can derive the id of the file that an attempt creates. */
export function attemptFileId({ clientId, seq }: SessionSeq): FileId {
  return asFileId(hash('sha256', `${clientId}/${seq}`).slice(0, 32))
}

interface CommitOptions {
  attempt?: { session: SessionSeq } | undefined
  writer?: string | undefined
  signal: AbortSignal
}

/** Makes a write visible. @throws the refusal, or LEASE_LOST if the attempt was settled first */
export async function commitWrite(
  ports: FileServicePorts,
  command: CommandOf<'commit-file' | 'commit-append' | 'put-file'>,
  path: string,
  { attempt, writer, signal }: CommitOptions,
): Promise<void> {
  const numbered = {
    ...command,
    ...(attempt && { session: attempt.session }),
    ...(writer !== undefined && { writer }),
  }
  const result = accepted(await ports.propose(numbered, { signal, isStoring: true }))
  if ('abandoned' in result)
    throw new ShoalError('LEASE_LOST', { path }, `the client has given up this attempt to write ${path}`)
}

/** Tells clients whether an attempt has committed, and otherwise fences it. */
export function serveSettlements(ports: FileServicePorts): void {
  const settle = (session: SessionSeq, signal: AbortSignal): Promise<NamespaceResult> =>
    ports.propose({ type: 'abandon-file', fileId: attemptFileId(session), session }, { signal })
  ports.transport.handle(fileSettle, async ({ head: { path, session, isAppend, sentBytes }, signal }) => {
    const first = await settle(session, signal)
    if (!first.ok && first.error.code === 'UNKNOWN_OUTCOME') throw fromWire(first.error)
    if (!first.ok || 'abandoned' in first) return {}
    const namespace = ports.namespace()
    const appended = isAppend && namespace.exists(path) ? namespace.stat(path).fileId : undefined
    // The result of `put-file` has no sizes.
    const { sizeBytes: bytes, partitions } =
      'partitions' in first ? first : { sizeBytes: sentBytes, partitions: Math.min(sentBytes, 1) }
    return {
      file: { fileId: appended ?? attemptFileId(session), bytes, partitions, index: ports.appliedIndex() },
    }
  })
}
