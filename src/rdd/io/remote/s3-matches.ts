import { hasCode, ShoalError } from '../../../base/errors.ts'
import {
  isPattern,
  nameMatcher,
  expandBraces,
  refuseAmbiguous,
  unescapeGlob,
} from '../../../base/paths/glob.ts'
import { skips, wildcardNames, type SkipOptions } from '../../../base/paths/hidden-files.ts'
import type { ListOptions } from '../../plan/ports/job-runner.ts'
import { REMOTE } from './config.ts'
import { isRefusal, mapRequests } from './requests.ts'
import { bucketOf, tooMany, type Bucket, type S3Object } from './s3-bucket.ts'
import type { S3Client } from './s3-client.ts'

/** Expands a key, a directory or a glob to objects. A directory is a prefix that ends with a slash. */

export interface Match extends S3Object {
  /** What was named or matched: the object's key, or a directory above it, without the slash. */
  named: string
}

/** In the order of a directory tree, each once, hidden ones included. @throws NOT_FOUND, REMOTE_FILE, INVALID_PATH */
export async function matchesOf(bucket: Bucket, key: string, mayBeMissing = false): Promise<Match[]> {
  const found = await expand(bucket, key)
  // A stream must not stop because of the name of an object that arrives.
  if (!mayBeMissing) {
    const keysOf = (pattern: string): Promise<string[]> =>
      expand(bucket, pattern).then(
        matches => matches.map(match => match.key),
        (error: unknown) => (isRefusal(error) ? [] : Promise.reject(error)),
      )
    const keys = found.map(match => match.key)
    await refuseAmbiguous(key, keys, keysOf, each => bucket.pathOf(each))
    const path = bucket.pathOf(key)
    if (found.length === 0)
      throw new ShoalError(
        'NOT_FOUND',
        { path },
        isPattern(key) ? `nothing matches ${path}` : `${path} does not exist`,
      )
  }
  return found.filter(match => !isFolderMarker(match))
}

async function expand(bucket: Bucket, key: string): Promise<Match[]> {
  const found = new Map<string, Match>()
  const add = (matches: readonly Match[]): void => {
    for (const match of matches) found.set(match.key.replaceAll('/', '\0'), match)
    if (found.size > REMOTE.objectsMax) throw tooMany(bucket.pathOf(key))
  }
  for (const spelling of expandBraces(key)) {
    if (isPattern(spelling)) await walk(bucket, spelling.replace(/\/$/, '').split('/'), add)
    else add(await exactly(bucket, unescapeGlob(spelling)))
  }
  return [...found.keys()].sort().map(order => found.get(order)!)
}

/** As `FileResolver.namesIn`. Empty if the listing is denied, because permissions are often limited to a prefix. */
export async function namesInS3(
  client: S3Client,
  directory: string,
  limit: number,
  { startAfter, ...options }: ListOptions,
): Promise<string[]> {
  const { bucket, key } = bucketOf(client, directory.replace(/\/?$/, '/'), options)
  try {
    // One entry may be the directory's own marker, or the folder `startAfter`, whose keys sort after its name.
    const { objects, folders } = await bucket.list(key, { isShallow: true, limit: limit + 1, startAfter })
    const keys = [...objects.map(object => object.key), ...folders]
    const names = keys.map(each => each.slice(key.length).replace(/\/$/, ''))
    return names
      .filter(name => name > (startAfter ?? ''))
      .sort()
      .slice(0, limit)
  } catch (error) {
    // A Delta table whose log seems empty during an outage would be read as plain files.
    if (isRefusal(error) || hasCode(error, 'NOT_FOUND')) return []
    throw error
  }
}

/** Drops hidden names, which begin with `_` or `.`, unless the path spells them out. */
export function visible(matches: readonly Match[], pattern: string, options: SkipOptions): Match[] {
  const namesOf = wildcardNames(pattern)
  return matches.filter(
    ({ path, key, named }) =>
      !skips(path, [...namesOf(named), ...key.slice(named.length).split('/')], options),
  )
}

/** Consoles and Hadoop write these for directories. Some tools give them content, but a path with a final slash names no file. */
export function isFolderMarker({ key, sizeBytes }: S3Object): boolean {
  return key.endsWith('/') || (sizeBytes === 0 && key.endsWith('_$folder$'))
}

async function exactly(bucket: Bucket, key: string): Promise<Match[]> {
  if (key === '' || key.endsWith('/')) return await below(bucket, key)
  // Reading an object and listing a prefix are separate permissions, and either is enough.
  const [head] = await Promise.allSettled([bucket.head(key)])
  if (head.status === 'rejected' && !isRefusal(head.reason)) throw head.reason
  const objects =
    head.status === 'fulfilled' && head.value !== undefined ? [{ ...head.value, named: key }] : []
  if (objects.some(({ sizeBytes }) => sizeBytes > 0)) return objects
  // An empty object may stand for a directory.
  const inside = await below(bucket, `${key}/`).catch((error: unknown) =>
    objects.length > 0 && isRefusal(error) ? [] : Promise.reject(error),
  )
  if (inside.length > 0) return inside
  // A permission for `in/*` does not cover the key `in`, so a refusal does not show that there is such an object.
  if (head.status === 'rejected' && (await isListed(bucket, key))) throw head.reason
  return objects
}

async function isListed(bucket: Bucket, key: string): Promise<boolean> {
  try {
    const { objects } = await bucket.list(key, { isShallow: true, limit: 1 })
    return objects.some(object => object.key === key)
  } catch (error) {
    if (isRefusal(error)) return false
    throw error
  }
}

async function below(bucket: Bucket, folder: string): Promise<Match[]> {
  return (await bucket.list(folder)).objects.map(object => ({ ...object, named: folder.slice(0, -1) }))
}

/** Lists level by level, so that folders which cannot match cost nothing. */
async function walk(
  bucket: Bucket,
  names: readonly string[],
  add: (matches: Match[]) => void,
): Promise<void> {
  let folders = ['']
  for (const [level, name] of names.entries()) {
    const isLast = level === names.length - 1
    if (name === '**') {
      const matcher = deepMatcher(names.slice(level))
      await mapRequests(folders, async folder =>
        add(deepMatches(folder, (await bucket.list(folder)).objects, matcher)),
      )
      return
    }
    if (!isPattern(name) && !isLast) {
      folders = folders.map(folder => `${folder}${unescapeGlob(name)}/`)
      continue
    }
    const fits = nameMatcher(name)
    const start = unescapeGlob(/^(?:\\.|[^*?[\\])*/.exec(name)?.[0] ?? '')
    const next = await mapRequests(folders, async folder => {
      const listing = await bucket.list(folder + start, { isShallow: true })
      const objects = isLast
        ? listing.objects.filter(({ key }) => key !== folder && fits(key.slice(folder.length)))
        : []
      add(objects.map(object => ({ ...object, named: object.key })))
      return listing.folders.filter(each => fits(each.slice(folder.length, -1)))
    })
    folders = next.flat()
  }
  await mapRequests(folders, async folder => add(await below(bucket, folder)))
}

function deepMatches(
  folder: string,
  objects: readonly S3Object[],
  matcher: (names: string[]) => number,
): Match[] {
  return objects.flatMap(object => {
    const names = object.key.slice(folder.length).split('/')
    const depth = matcher(names)
    return depth > 0 ? { ...object, named: folder + names.slice(0, depth).join('/') } : []
  })
}

/** The matcher returns the length of the longest prefix of a key's segments that a `**` pattern matches; 0 for none. */
function deepMatcher(pattern: readonly string[]): (names: string[]) => number {
  const tests = pattern.map(name => (name === '**' ? undefined : nameMatcher(name)))
  return names => {
    let depths = [0]
    for (const fits of tests) {
      const [least = Infinity] = depths
      depths =
        fits === undefined
          ? [...names.keys(), names.length].filter(depth => depth >= least)
          : depths.flatMap(depth => (depth < names.length && fits(names[depth]!) ? depth + 1 : []))
    }
    return depths.at(-1) ?? 0
  }
}
