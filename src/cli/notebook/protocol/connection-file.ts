import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { ShoalError, toWire } from '../../../base/errors.ts'
import type { Signing } from './wire.ts'
import type { Endpoint } from './zmtp-socket.ts'

/** Where Jupyter wants the kernel to listen, and how messages are signed. */
export interface Connection extends Record<'shell' | 'iopub' | 'stdin' | 'control' | 'heartbeat', Endpoint> {
  signing: Signing
}

const port = z.int().min(1).max(65_535)

const connectionFile = z.object({
  transport: z.enum(['tcp', 'ipc']).default('tcp'),
  ip: z.string().min(1),
  key: z.string(),
  signature_scheme: z
    .string()
    .regex(/^hmac-(?:md5|sha(?:1|224|256|384|512))$/)
    .default('hmac-sha256'),
  shell_port: port,
  iopub_port: port,
  stdin_port: port,
  control_port: port,
  hb_port: port,
})

/** @throws LOCAL_FILE */
export async function readConnection(path: string): Promise<Connection> {
  try {
    const file = connectionFile.parse(JSON.parse(await readFile(path, 'utf8')))
    const at = (port: number): Endpoint =>
      file.transport === 'ipc' ? { path: `${file.ip}-${port}` } : { host: file.ip, port }
    return {
      signing: { key: file.key, hash: file.signature_scheme.slice('hmac-'.length) },
      shell: at(file.shell_port),
      iopub: at(file.iopub_port),
      stdin: at(file.stdin_port),
      control: at(file.control_port),
      heartbeat: at(file.hb_port),
    }
  } catch (error) {
    const reason =
      error instanceof z.ZodError
        ? `it has no valid ${error.issues.map(issue => issue.path.join('.')).join(', ')}`
        : toWire(error).message
    const message = `${path} is not a connection file of Jupyter: ${reason}. To open a notebook, use \`shoal notebook\``
    throw new ShoalError('LOCAL_FILE', { path, reason }, message)
  }
}
