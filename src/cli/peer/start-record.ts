import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { z } from 'zod'
import { resourcesSchema } from '../../base/resources-schema.ts'
import type { MeshDirectory } from '../../node/control.ts'

/** The options of a local peer's last start, which `shoal start` reuses. */
const record = z.object({
  workers: z.number(),
  listen: z.string().exactOptional(),
  announce: z.array(z.string()).exactOptional(),
  host: z.string().exactOptional(),
  zone: z.string().exactOptional(),
  resources: resourcesSchema.exactOptional(),
  tasks: z.enum(['processes', 'threads']).exactOptional(),
  memory: z.number().exactOptional(),
  cacheMemory: z.number().exactOptional(),
  cacheDisk: z.number().exactOptional(),
  packages: z.string().exactOptional(),
  packagesDisk: z.number().exactOptional(),
  http: z.union([z.string(), z.literal(false)]).exactOptional(),
  allowChaos: z.boolean().exactOptional(),
})
export type StartRecord = z.infer<typeof record>

export async function writeStartRecord(
  directory: MeshDirectory,
  name: string,
  how: StartRecord,
): Promise<void> {
  const path = pathOf(directory, name)
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await writeFile(path, `${JSON.stringify(record.parse(how))}\n`, { mode: 0o600 })
}

/** @returns undefined when it was not started here, or the file is damaged */
export async function readStartRecord(
  directory: MeshDirectory,
  name: string,
): Promise<StartRecord | undefined> {
  try {
    return record.parse(JSON.parse(await readFile(pathOf(directory, name), 'utf8')))
  } catch {
    return undefined
  }
}

function pathOf(directory: MeshDirectory, name: string): string {
  return join(directory.path, 'start', `${name}.json`)
}
