import { randomUUID } from 'node:crypto'
import { z } from 'zod'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { damaged, fileEntry, forgotten, isLoaded, type FileEntry } from '../checkpoint-record.ts'
import { checkpointPath } from '../checkpoint-store.ts'
import type { Progress } from '../source.ts'

/**
 * Only the holder of a checkpoint writes records. So `shoal streams skip` and `retry` store a request beside them,
 * which the holder records and then removes. After a crash between those steps, applying it again changes nothing.
 */

const fileRequest = z.object({
  action: z.enum(['skip', 'retry']),
  /** The file as the requester saw it. */
  file: fileEntry,
})
type FileRequest = z.infer<typeof fileRequest>
export type StoredRequest = FileRequest & { name: string }

export function requestsPath(checkpoint: string): string {
  return `${checkpointPath(checkpoint)}/requests`
}

export async function putRequest(
  files: FileResolver,
  checkpoint: string,
  request: FileRequest,
  { signal }: AbortOptions,
): Promise<void> {
  const directory = requestsPath(checkpoint)
  const pending = await files.store.list(directory, { signal })
  const number = parseInt(pending.at(-1)?.name ?? '0', 10) + 1
  const path = `${directory}/${String(number).padStart(12, '0')}-${randomUUID()}.json`
  await files.store.put(path, Buffer.from(JSON.stringify(request)), { signal, parents: true })
}

/** Oldest first. @throws CHECKPOINT_INVALID */
export async function pendingRequests(
  files: FileResolver,
  checkpoint: string,
  { signal }: AbortOptions,
): Promise<StoredRequest[]> {
  const directory = requestsPath(checkpoint)
  const requests: StoredRequest[] = []
  for (const { name } of await files.store.list(directory, { signal })) {
    const content = await files.store.read(`${directory}/${name}`, { signal })
    if (content === undefined) continue
    try {
      requests.push({ ...fileRequest.parse(JSON.parse(Buffer.from(content).toString())), name })
    } catch {
      throw damaged(checkpoint, `requests/${name} cannot be read`)
    }
  }
  return requests
}

/** Oldest first, so that after a crash no request outlives a later one. */
export async function removeRequests(
  files: FileResolver,
  checkpoint: string,
  requests: readonly StoredRequest[],
  { signal }: AbortOptions,
): Promise<void> {
  for (const { name } of requests)
    await files.store.remove(`${requestsPath(checkpoint)}/${name}`, { signal, skipTrash: true })
}

/** The entries that requests add to a checkpoint, and the files that were processed before they could be skipped. */
export function applyRequests(
  requests: readonly FileRequest[],
  { files }: Progress,
): Record<'entries' | 'tooLate', FileEntry[]> {
  const entries = new Map<string, FileEntry>()
  const tooLate: FileEntry[] = []
  for (const { action, file } of requests) {
    const known = entries.get(file.path) ?? files.get(file.path)
    const isLoadedSince = known !== undefined && isLoaded(known) && known.batch !== file.batch
    if (!isLoadedSince) entries.set(file.path, action === 'skip' ? file : forgotten(file))
    else if (action === 'skip') tooLate.push(file)
  }
  return { entries: [...entries.values()], tooLate }
}
