import { bodyOf, type FileId } from '../../base/index.ts'
import { SMALL_BLOCK_BYTES } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { fileGetSmall } from '../messages/small-read-messages.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'
import { SmallBatch, type SmallBlockReader } from '../transfer/small-block-reader.ts'

/** Serves many small files in one reply, behind one read barrier. */
export function serveSmallGets(ports: FileServicePorts, reader: SmallBlockReader): void {
  ports.transport.handle(fileGetSmall, async ({ head: { paths, end, consistency }, signal, onProgress }) => {
    if (consistency !== 'stale') await ports.readBarrier({ signal })
    const { batch, found } = lookUp(ports.namespace(), paths)
    const read = await reader.read(batch, { end, signal, onProgress })
    const contents: Uint8Array[] = []
    const files = found.map(file => {
      if (file === undefined) return null
      const blocks = read.splice(0, file.blocks)
      if (!blocks.every(bytes => bytes !== undefined)) return null
      const content = (blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks)).subarray(0, end)
      contents.push(content)
      return { fileId: file.fileId, bytes: content.length }
    })
    return { head: { files }, body: bodyOf(Buffer.concat(contents)) }
  })
}

interface Found {
  fileId: FileId
  /** How many of the batch's blocks are this file's. */
  blocks: number
}

/** Looks up paths in order until the batch is full. */
function lookUp(
  namespace: NamespaceView,
  paths: readonly string[],
): { batch: SmallBatch; found: (Found | undefined)[] } {
  const batch = new SmallBatch()
  const found: (Found | undefined)[] = []
  for (const path of paths) {
    const { fileId, sizeBytes = 0 } = namespace.exists(path) ? namespace.stat(path) : {}
    if (fileId === undefined || sizeBytes > SMALL_BLOCK_BYTES) {
      found.push(undefined)
      continue
    }
    const blocks = namespace.blocksOf(path)
    const outcome = batch.add(blocks)
    if (outcome === 'full') break
    found.push(outcome === 'added' ? { fileId, blocks: blocks.length } : undefined)
  }
  return { batch, found }
}
