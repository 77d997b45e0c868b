import { z } from 'zod'
import { collect, pack, ShoalError, unpack, type AbortOptions } from '../../../base/index.ts'
import type { FileClient } from '../../../dht/client.ts'
import { detachedDirectory, packageNeeds, runtimeEnv } from '../../../rdd/client.ts'
import type { Program } from '../../messages/run-messages.ts'
import { readFailure } from '../../packages/bundle-disk.ts'
import { namedAtSubmission } from '../../run-identity.ts'
import { RUNS } from '../../run-config.ts'

/** The description of a submitted program. It is stored beside its bundle's manifest, in a directory below `/.jobs`. */
export const storedProgram = z.object({
  version: z.literal(1),
  /** The absolute path of the entry file on the machine that submitted it. */
  file: z.string(),
  args: z.array(z.string()),
  packages: packageNeeds,
  /** The `--files` and `--packages` of the submission, which the program's tasks get too. */
  named: namedAtSubmission,
  timeoutMs: z.number().positive().exactOptional(),
  /** Its variables are encrypted. */
  runtimeEnv: runtimeEnv.required({ bundle: true }),
})
export type StoredProgram = z.infer<typeof storedProgram>

function pathOf({ id }: Pick<Program, 'id'>): string {
  return `${detachedDirectory(id)}/program`
}

export async function storeProgram(
  files: Pick<FileClient, 'put'>,
  program: Pick<Program, 'id'>,
  stored: Omit<StoredProgram, 'version'>,
  { signal }: AbortOptions,
): Promise<void> {
  await files.put(pathOf(program), pack({ version: 1, ...stored }), {
    format: 'binary',
    overwrite: true,
    signal,
  })
}

/** @throws NOT_FOUND, BAD_CONTENT */
export async function loadProgram(
  files: Pick<FileClient, 'get'>,
  program: Pick<Program, 'id'>,
  options: AbortOptions,
): Promise<StoredProgram> {
  const path = pathOf(program)
  const bytes = await collect(files.get(path, options), RUNS.descriptionBytesMax).catch((error: unknown) => {
    throw readFailure(path, error)
  })
  try {
    return storedProgram.parse(unpack(bytes))
  } catch {
    throw new ShoalError('BAD_CONTENT', { path, reason: 'it is not a submitted program' })
  }
}
