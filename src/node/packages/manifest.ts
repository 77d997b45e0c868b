import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import { z } from 'zod'
import { ShoalError } from '../../base/index.ts'
import { portablePath } from '../../base/paths/machine-paths.ts'
import type { Bundle } from '../../rdd/client.ts'

/**
 * A manifest lists a bundle (a program's packages and files) by absolute paths, which a peer mirrors in a folder. It is
 * stored with the paths of the program's system, and parsed into portable ones.
 */

const path = z
  .string()
  .transform(portablePath)
  .refine(
    text => posix.isAbsolute(text) && posix.normalize(text) === text && !text.includes('\0'),
    'not an absolute path',
  )
const names = z.array(z.string())

/** What a compiled add-on needs. An absent field fits all. */
const addon = z.object({
  os: z.string(),
  cpu: z.string().exactOptional(),
  libc: z.string().exactOptional(),
  /** `process.versions.modules`, of an add-on that does not use Node-API. */
  abi: z.string().exactOptional(),
})
export type Addon = z.infer<typeof addon>

/** A zstd-compressed tar archive of regular files. */
export const packedArchive = z.object({
  /** SHA-256 of the compressed bytes. */
  hash: z.string().regex(/^[0-9a-f]{64}$/),
  sizeBytes: z.int().nonnegative(),
  /** Unpacked, in whole blocks. */
  diskBytes: z.int().nonnegative(),
  /** Its `.node` files, or else its native executables. One of them must fit a peer. */
  addons: z.array(addon),
})
export type PackedArchive = z.infer<typeof packedArchive>

const archive = packedArchive.extend({ folder: path })
export type Archive = z.infer<typeof archive>

const installedPackage = z.object({
  root: path,
  name: z.string(),
  version: z.string(),
  /** The roots of the packages that it depends on. */
  required: z.array(path),
  optional: z.array(path),
  /** The fields of its package.json. */
  os: names,
  cpu: names,
  libc: names,
  /** It has an optional dependency for each platform, of which only some are installed. */
  hasVariants: z.boolean(),
})
export type InstalledPackage = z.infer<typeof installedPackage>

const manifest = z.object({
  version: z.literal(1),
  packages: z.array(installedPackage),
  /** The archives of packages, at their roots. */
  archives: z.array(archive),
  /** The archives of data files. */
  files: z.array(archive),
  links: z.array(z.tuple([path, path])),
  /** Where the program has Shoal. Each peer links its own there. */
  shoal: z.array(path),
  /** The roots of `runtimeEnv.packages`, which every job needs. */
  named: z.array(path),
  cwd: path.exactOptional(),
})
export type Manifest = z.infer<typeof manifest>

export function sha256(content: Uint8Array | string): string {
  return createHash('sha256').update(content).digest('hex')
}

/** @throws BAD_CONTENT */
export function parseManifest(bytes: Uint8Array, bundle: Bundle): Manifest {
  if (sha256(bytes) !== bundle.hash) throw damaged(bundle.path, 'its content does not match its hash')
  try {
    return withoutRepeats(manifest.parse(JSON.parse(Buffer.from(bytes).toString())))
  } catch (error) {
    throw damaged(bundle.path, error instanceof z.ZodError ? z.prettifyError(error) : 'it is not JSON')
  }
}

/** A program on Windows may know one folder as `c:\a` and as `C:\a`, and a peer can lay it out only once. */
function withoutRepeats(parsed: Manifest): Manifest {
  return {
    ...parsed,
    packages: [...new Map(parsed.packages.map(each => [each.root, each])).values()],
    archives: [...new Map(parsed.archives.map(each => [each.folder, each])).values()],
    links: [...new Map(parsed.links.filter(([from, to]) => from !== to))],
    shoal: [...new Set(parsed.shoal)],
  }
}

export function damaged(path: string, reason: string): ShoalError {
  const remedy = 'remove it with `shoal fs rm` and run the program again'
  return new ShoalError('BAD_CONTENT', { path, reason }, `${path} cannot be unpacked: ${reason}; ${remedy}`)
}

/** Whether one of the folders is the path or an ancestor of it. All are portable paths. */
export function isWithin(path: string, folders: { has(folder: string): boolean }): boolean {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1))
    if (folders.has(path.slice(0, end))) return true
  return false
}
