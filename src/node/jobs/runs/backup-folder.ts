import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'
import { bodyOf, collect } from '../../../base/index.ts'
import { sha256Of } from '../../files/checksum.ts'
import { localFailure, readLocal, writeLocal } from '../../files/local/local-file.ts'
import { program, runName, timetable } from '../../messages/run-messages.ts'
import { RUN_LIMITS } from '../../run-config.ts'
import { storedProgram } from './stored-program.ts'

/** An export of schedules: `schedules.json`, and in `packages` the manifests and archives, named by their SHA-256. */

const VERSION = 1
const INDEX_BYTES_MAX = 256 * 2 ** 20
const sha256 = z.string().regex(/^[0-9a-f]{64}$/)

const exportedSchedule = timetable.extend({
  name: runName,
  isPaused: z.boolean(),
  ...program.pick({ retries: true, memoryBytes: true }).shape,
  /** Only the names. */
  variables: z.array(z.string()),
  program: storedProgram.omit({ version: true, runtimeEnv: true }),
  manifest: sha256,
  archives: z.array(sha256),
})
export type ExportedSchedule = z.infer<typeof exportedSchedule>

const index = z.object({
  version: z.literal(
    VERSION,
    `this release reads only version ${VERSION}, and later ones need a newer Shoal`,
  ),
  schedules: z.array(exportedSchedule).max(RUN_LIMITS.schedulesMax),
})

export function indexPath(folder: string): string {
  return join(folder, 'schedules.json')
}

export function packagePath(folder: string, hash = ''): string {
  return join(folder, 'packages', hash)
}

/** @throws LOCAL_FILE, BAD_CONTENT */
export async function readIndex(folder: string): Promise<ExportedSchedule[]> {
  const path = indexPath(folder)
  const bytes = await collect((await readLocal(path)).bytes, INDEX_BYTES_MAX)
  try {
    return index.parse(JSON.parse(Buffer.from(bytes).toString())).schedules
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : 'it is not JSON'
    throw badContent(path, `it is not an export of schedules: ${reason}`)
  }
}

/** Only the owner may read it, because programs and arguments may contain secrets. */
export async function createFolder(folder: string): Promise<void> {
  await mkdir(packagePath(folder), { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    throw localFailure(folder, 'write', error)
  })
}

/** Replaces the index atomically, and only then removes the packages that the previous one needed. */
export async function writeIndex(folder: string, schedules: readonly ExportedSchedule[]): Promise<void> {
  const text = JSON.stringify({ version: VERSION, schedules }, undefined, 2)
  await writeLocal(indexPath(folder), bodyOf(Buffer.from(`${text}\n`)), { overwrite: true })
  const used = hashesOf(schedules)
  for (const name of await readdir(packagePath(folder)))
    if (sha256.safeParse(name).success && !used.has(name)) await rm(packagePath(folder, name))
}

/** @throws LOCAL_FILE or BAD_CONTENT, unless all packages of these schedules are intact */
export async function verifyPackages(folder: string, schedules: readonly ExportedSchedule[]): Promise<void> {
  for (const expected of hashesOf(schedules)) {
    const path = packagePath(folder, expected)
    if ((await sha256Of((await readLocal(path)).bytes)) !== expected)
      throw badContent(path, 'it is damaged: use another copy of the export')
  }
}

function hashesOf(schedules: readonly ExportedSchedule[]): Set<string> {
  return new Set(schedules.flatMap(({ manifest, archives }) => [manifest, ...archives]))
}
