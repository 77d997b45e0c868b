import { on, type Case, type Cases, type Input } from './case.ts'
import * as the from './file-inputs.ts'
import { drain, type Lab } from './lab.ts'

/** More lines than any input has. */
export const ALL_LINES = 10_000_000

type Copy = `${'upload' | 'download' | 'cp'}${'' | 'Tree'}`

/** Copies the input to a new path. */
function copying(source: Input<string>, method: Copy, baseline: string): Case {
  const isToDisk = method.startsWith('download')
  return on(source, (path, lab) => lab.fs[method](path, isToDisk ? lab.local() : lab.path()), baseline)
}

async function readEach(paths: readonly string[], read: (path: string) => Promise<unknown>): Promise<void> {
  await the.many(paths.length, index => read(paths[index] ?? ''))
}

async function followToEnd(path: string, { fs }: Lab): Promise<void> {
  let { sizeBytes } = await fs.stat(path)
  for await (const event of fs.follow(path, { start: 0 }))
    if ('bytes' in event && (sizeBytes -= event.bytes.length) === 0) return
}

const smallPaths = the.pathsOf(the.smallFiles)
const pathsToChange = the.pathsOf(the.filesToChange)

export const FILE_CASES: Cases = {
  'FileSystem.put': on(the.content, (bytes, lab) => lab.fs.put(lab.path(), bytes), 'Node: copy a file'),
  'FileSystem.append': on(
    the.content,
    async (bytes, lab) => {
      const path = lab.path()
      await lab.fs.touch(path)
      await lab.fs.append(path, bytes)
    },
    'FileSystem.put',
  ),
  'FileSystem.upload': copying(the.localFile, 'upload', 'Node: copy a file'),
  'FileSystem.uploadTree': copying(the.localSmallFiles, 'uploadTree', 'Node: copy files'),
  'FileSystem.uploadTree: directories': copying(the.localTree, 'uploadTree', 'FileSystem.uploadTree'),
  'FileSystem.get': on(the.file, (path, { fs }) => drain(fs.get(path)), 'Node: read a file'),
  'FileSystem.get: partitions': on(the.manyBlocks, (path, { fs }) => drain(fs.get(path))),
  'FileSystem.get: files': on(smallPaths, (paths, { fs }) => readEach(paths, path => drain(fs.get(path)))),
  'FileSystem.download': copying(the.file, 'download', 'Node: copy a file'),
  'FileSystem.downloadTree': copying(the.smallFiles, 'downloadTree', 'Node: copy files'),
  'FileSystem.downloadTree: directories': copying(the.tree, 'downloadTree', 'FileSystem.downloadTree'),
  'FileSystem.cp': copying(the.file, 'cp', 'FileSystem.upload'),
  'FileSystem.cpTree': copying(the.smallFiles, 'cpTree', 'FileSystem.uploadTree'),
  'FileSystem.text': on(the.gzipFile, (path, { fs }) => drain(fs.text(path)), 'FileSystem.get'),
  'FileSystem.head': on(the.file, (path, { fs }) => fs.head(path, ALL_LINES), 'FileSystem.get'),
  'FileSystem.tail': on(the.file, (path, { fs }) => fs.tail(path, ALL_LINES), 'FileSystem.get'),
  'FileSystem.tail: long line': on(the.longLine, (path, { fs }) => fs.tail(path, 1)),
  'FileSystem.follow': on(the.file, followToEnd, 'FileSystem.get'),
  'FileSystem.checksum': on(the.file, (path, { fs }) => fs.checksum(path), 'Node: hash a file'),
  'FileSystem.checksum: files': on(smallPaths, (paths, { fs }) => readEach(paths, path => fs.checksum(path))),
  'FileSystem.verify': on(the.file, (path, { fs }) => drain(fs.verify(path)), 'Node: hash a file'),
  'FileSystem.verify: files': on(smallPaths, (paths, { fs }) =>
    readEach(paths, path => drain(fs.verify(path))),
  ),
  'FileSystem.locate': on(the.manyBlocks, (path, { fs }) => fs.locate(path)),
  'FileSystem.ls': on(the.directory, (path, { fs }) => fs.ls(path)),
  'FileSystem.glob': on(the.directory, (path, { fs }) => fs.glob(`${path}/*.jsonl`), 'FileSystem.ls'),
  'FileSystem.glob: directories': on(the.tree, (path, { fs }) => fs.glob(`${path}/*/*.jsonl`)),
  'FileSystem.walk': on(the.directory, (path, { fs }) => drain(fs.walk(path)), 'FileSystem.ls'),
  'FileSystem.walk: directories': on(
    the.tree,
    (path, { fs }) => drain(fs.walk(path)),
    'FileSystem.glob: directories',
  ),
  'FileSystem.usage': on(the.directory, (path, { fs }) => fs.usage(path)),
  'FileSystem.quota': on(the.directory, (path, { fs }) => fs.quota(path)),
  'FileSystem.setQuota': on(the.directory, (path, { fs }) => fs.setQuota(path, { names: 1e9 })),
  'FileSystem.fsck': on(the.directory, (path, { fs }) => drain(fs.fsck(path, { blocks: true }))),
  'FileSystem.health': on(the.directory, (_, { fs }) => fs.health()),
  'FileSystem.blockHealth': on(the.directory, (_, { fs }) => fs.blockHealth()),
  'FileSystem.setAttributes': on(the.directory, (path, { fs }) =>
    fs.setAttributes(path, { mode: 0o750, recursive: true }),
  ),
  'FileSystem.setReplication': on(the.filesToChange, async (path, lab) => {
    await lab.fs.setReplication(path, 2, { recursive: true })
    await the.untilReplicas(2, path, lab)
  }),
  'FileSystem.mv': on(the.filesToChange, (path, lab) => lab.fs.mv(path, lab.path())),
  'FileSystem.rename': on(the.filesToChange, (path, lab) => lab.fs.rename(path, lab.path())),
  'FileSystem.rm': on(the.filesToChange, (path, { fs }) => fs.rm(path, { recursive: true, skipTrash: true })),
  'FileSystem.concat': on(pathsToChange, ([target = '', ...sources], { fs }) => fs.concat(target, sources)),
  'FileSystem.truncate': on(the.fileToChange, (path, { fs }) =>
    fs.truncate(path, 1_000_050, { skipTrash: true }),
  ),
  'FileSystem.trash': on(the.trash, (_, { fs }) => fs.trash()),
  'FileSystem.undelete': on(the.trash, (path, { fs }) => fs.undelete(path)),
  'FileSystem.expunge': on(the.trash, (_, { fs }) => fs.expunge()),
  'FileSystem.createSnapshot': on(the.directoryForSnapshot, (path, { fs }) => fs.createSnapshot(path)),
  'FileSystem.renameSnapshot': on(the.snapshot, (path, { fs }) => fs.renameSnapshot(path, 's', 't')),
  'FileSystem.deleteSnapshot': on(the.snapshot, (path, { fs }) => fs.deleteSnapshot(path, 's')),
  'FileSystem.snapshots': on(the.snapshots, (path, { fs }) => fs.snapshots(path)),
}
