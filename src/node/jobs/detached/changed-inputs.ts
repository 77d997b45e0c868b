import { fallingBackTo, type AbortOptions, inParallel } from '../../../base/index.ts'
import {
  piecesOf,
  readsStoredResult,
  sizeOf,
  type FileResolver,
  type FoundFile,
  type Plan,
  type PlanNode,
  type StoredFile,
  type TextSplit,
} from '../../../rdd/client.ts'

/** Paths of one source that are listed at the same time. */
const LIST_AT_ONCE = 4

/** The paths that the program gave, and the files that they resolved to. */
interface Input {
  paths: readonly string[]
  files: readonly StoredFile[]
}

export interface ChangedInput {
  path: string
  change: 'removed' | 'replaced' | 'appended to' | 'added'
}

/** Lists the sources of a plan again, and returns the first file that differs from what the plan reads. */
export async function changedInput(
  plan: Plan,
  resolver: Pick<FileResolver, 'resolveFiles'>,
  { signal }: AbortOptions,
): Promise<ChangedInput | undefined> {
  // A query may scan one table many times.
  const listings = new Map<string, FoundFile[]>()
  for (const { paths, files } of plan.nodes.flatMap(inputsOf)) {
    const unlisted = new Set(paths.filter(path => !listings.has(path)))
    await inParallel(unlisted, LIST_AT_ONCE, signal, async (path, stop) => {
      const found = await resolver
        .resolveFiles([path], { signal: stop, undividedBlocks: Infinity })
        .catch(fallingBackTo([], 'NOT_FOUND'))
      listings.set(path, found)
    })
    const changed = firstChange(
      files,
      paths.flatMap(path => listings.get(path) ?? []),
    )
    if (changed !== undefined) return changed
  }
  return undefined
}

function firstChange(before: readonly StoredFile[], now: readonly StoredFile[]): ChangedInput | undefined {
  const found = new Map(now.map(file => [file.path, file]))
  for (const { path, fileId, blocks } of before) {
    const file = found.get(path)
    if (file === undefined) return { path, change: 'removed' }
    const grownBytes = sizeOf(file.blocks) - sizeOf(blocks)
    if (file.fileId !== fileId || grownBytes < 0) return { path, change: 'replaced' }
    if (grownBytes > 0) return { path, change: 'appended to' }
  }
  // Text plans do not list empty files, and those add no row.
  const known = new Set(before.map(({ path }) => path))
  const added = now.find(({ path, blocks }) => !known.has(path) && sizeOf(blocks) > 0)
  return added && { path: added.path, change: 'added' }
}

function inputsOf(node: PlanNode): Input[] {
  if (node.op === 'textFile')
    return [{ paths: node.paths ?? node.path.split(','), files: filesOf(node.splits) }]
  // A version of a Delta table never changes, whatever else its directory has.
  if (node.op === 'files')
    return readsStoredResult(node) || node.table !== undefined
      ? []
      : [{ paths: node.paths ?? node.path.split(','), files: node.files }]
  if (node.op !== 'fragment') return []
  return node.fragment.inputs.flatMap(({ source }) =>
    source.kind === 'files' && source.scan.paths !== undefined && source.scan.table === undefined
      ? { paths: source.scan.paths, files: source.scan.files }
      : [],
  )
}

function filesOf(splits: readonly TextSplit[]): StoredFile[] {
  const byPath = Map.groupBy(splits.flatMap(piecesOf), ({ path = '' }) => path)
  return Array.from(byPath, ([path, pieces]) => {
    // Several splits may share a block.
    const blocks = new Map(
      pieces.map(({ block, blockId, blockBytes }) => [block, { blockId, bytes: blockBytes }]),
    )
    return { path, fileId: pieces[0]?.fileId ?? '', blocks: [...blocks.values()] }
  })
}
