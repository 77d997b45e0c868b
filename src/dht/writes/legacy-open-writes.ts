import { accepted } from '../file-ports.ts'
import type { OpenFile } from './block-stream.ts'
import { FileWriter, type FileSource } from './file-writer.ts'
import { openWrite, type WriteContext, type WriteOptions } from './write-opening.ts'

/**
 * Writes a file, and leaves it open for a later `commit-output`. Only the saves of clients 0.2.0 to 0.4.0 need this.
 * @param options.leaseMs counted from the last byte. @default the writer's own lease
 */
export async function writeOpen(
  context: WriteContext,
  path: string,
  source: FileSource,
  { leaseMs = context.options.leaseMs, ...options }: WriteOptions & { leaseMs?: number } = {},
): Promise<OpenFile> {
  const opening = await openWrite(context, path, options)
  return new FileWriter(context).write(opening, source, options, async (file, signal) => {
    const command = { type: 'extend-lease', fileId: file.fileId, leaseMs } as const
    accepted(await context.ports.propose(command, { signal, isStoring: true }))
    return file
  })
}
