import { posix } from 'node:path'
import type { FileClient } from '../../../dht/client.ts'
import { matchingBytes } from '../../../node/files/download.ts'
import { isInMeshDirectory } from '../../../node/files/mesh-secrets.ts'
import { shownPath } from '../../../rdd/plan/remote-access.ts'
import { S3Target } from '../../../rdd/io/remote/transfers.ts'
import { copyToS3, fingerprintOf } from '../get-to-s3.ts'
import type { Listing } from './sync-plan.ts'
import { removingEach, type OuterSide } from './sync-sides.ts'

/** A prefix in S3, as a directory. The paths of its files are their keys. */
export async function s3Side(fs: FileClient, url: string, signal: AbortSignal): Promise<OuterSide> {
  const s3 = await S3Target.of(url.replace(/\/*$/, '/'), { signal })
  const pathOf = (name: string): string => s3.key + name
  const objects = await s3.list()
  const listing: Listing = new Map()
  const skipped: OuterSide['skipped'] = []
  // In reverse order, the objects below `a/` come before an object `a`.
  for (const [key, { label, sizeBytes = 0 }] of [...objects].reverse()) {
    const name = key.replace(/\/$/, '')
    const isMarker = key === '' || key.endsWith('/')
    if (name.split('/').some(part => /^\.{0,2}$/.test(part)) || listing.has(name)) {
      if (!isMarker) skipped.push({ local: label, what: 'a key that is not a valid path' })
      continue
    }
    listing.set(name, isMarker ? 'directory' : sizeBytes)
    for (let above = posix.dirname(name); above !== '.'; above = posix.dirname(above))
      listing.set(above, 'directory')
  }
  return {
    listing: objects.size > 0 ? listing : undefined,
    skipped,
    secrets: [...listing.keys()]
      .filter(name => isInMeshDirectory(name) && !isInMeshDirectory(posix.dirname(name)))
      .map(name => ({ name, label: `${shownPath(url).replace(/\/*$/, '/')}${name}` })),
    pathOf,
    mkdir: () => Promise.resolve(),
    remove: removingEach(signal, (name, isDirectory) => s3.delete(pathOf(isDirectory ? `${name}/` : name))),
    sourceOf: name => objects.get(name)!,
    // The object is read only if neither copy was made from the other.
    isEqual: async (name, file) =>
      objects.get(name)!.modifiedMs === file.modifiedMs ||
      (await s3.fingerprint(pathOf(name))) === fingerprintOf(file) ||
      (await matchingBytes(objects.get(name)!.bytes, file.partitions)) === file.sizeBytes,
    download: (files, events) =>
      copyToS3(
        fs,
        s3,
        files.map(({ path, local }) => ({ path, key: local })),
        { ...events, overwrite: true, signal },
      ),
  }
}
