import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import { invalidOption, ShoalError, toWire } from '../../base/errors.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { PROGRAM } from '../own-program.ts'

export interface InstallOptions {
  /** The folder of a Python environment. */
  sysPrefix?: string
  integers?: string
  remove?: boolean
}

/** What Jupyter reads to start a kernel. It names Node itself, because `npx` would take the signals. */
export const KERNEL_SPEC = {
  // Without the flag Node ends the process when an interrupt has ended a loop in the callback of a timer.
  argv: [
    process.execPath,
    '--no-force-async-hooks-checks',
    PROGRAM,
    'jupyter',
    'kernel',
    '{connection_file}',
  ],
  display_name: 'TypeScript (Shoal)',
  language: 'typescript',
  interrupt_mode: 'message',
} as const

const FISH = ['6 15', '28 32', '8 49'].map(at => `<path d="M${at}m0-7 9 5q12-11 23 2-11 13-23 2l-9 5z"/>`)
const LOGO = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 64 64" fill="#377abe">${FISH.join('')}</svg>\n`

/** `shoal jupyter install`. It needs no Python. */
export async function install(
  { sysPrefix, remove, integers }: InstallOptions,
  settings: Settings,
): Promise<void> {
  const directory = specDirectory(sysPrefix)
  const wasThere = existsSync(directory)
  if (remove === true) await inFolder(directory, () => rm(directory, { recursive: true, force: true }))
  else await writeSpec(directory, kernelEnvironment(settings, integers))
  if (settings.json) printJson({ directory, installed: remove !== true })
  else if (remove === true)
    print(wasThere ? `removed the kernel from ${directory}` : `there is no kernel in ${directory}`)
  else
    print(
      `installed the kernel in ${directory}\nStart a mesh with \`shoal up\`, then choose "${KERNEL_SPEC.display_name}" in \`jupyter lab\` or VS Code.`,
    )
}

/** Where Jupyter looks for the kernel: in a Python environment, or in the user's data folder. */
export function specDirectory(sysPrefix?: string): string {
  if (sysPrefix !== undefined && !existsSync(sysPrefix)) {
    const reason = `there is no folder ${sysPrefix}; name that of a Python environment, such as .venv`
    throw invalidOption('--sys-prefix', reason)
  }
  return resolve(
    sysPrefix === undefined ? dataDirectory() : join(sysPrefix, 'share', 'jupyter'),
    'kernels',
    'shoal',
  )
}

/** @throws LOCAL_FILE */
export async function writeSpec(directory: string, env: Record<string, string> = {}): Promise<void> {
  await inFolder(directory, async () => {
    await mkdir(directory, { recursive: true })
    await writeFile(
      join(directory, 'kernel.json'),
      `${JSON.stringify({ ...KERNEL_SPEC, env }, undefined, 2)}\n`,
    )
    await writeFile(join(directory, 'logo-svg.svg'), LOGO)
  })
  if (PROGRAM.includes(`${sep}_npx${sep}`))
    note(
      "this Shoal is in npx's cache, and the kernel will break when that is cleared: install Shoal with npm, then run this again",
    )
}

/** `--peer`, `--key` and `--integers` as the variables that a kernel reads. */
export function kernelEnvironment(
  { peer, key }: Settings,
  integers: string | undefined,
): Record<string, string> {
  return {
    ...(peer !== undefined && { SHOAL_PEER: peer }),
    ...(key !== undefined && { SHOAL_KEY: resolve(key) }),
    ...(integers !== undefined && { SHOAL_INTEGERS: integers }),
  }
}

function dataDirectory(): string {
  const { JUPYTER_DATA_DIR, XDG_DATA_HOME, APPDATA } = process.env
  if (JUPYTER_DATA_DIR) return JUPYTER_DATA_DIR
  if (process.platform === 'darwin') return join(homedir(), 'Library', 'Jupyter')
  if (process.platform === 'win32' && APPDATA) return join(APPDATA, 'jupyter')
  return join(XDG_DATA_HOME || join(homedir(), '.local', 'share'), 'jupyter')
}

async function inFolder(path: string, change: () => Promise<void>): Promise<void> {
  try {
    await change()
  } catch (error) {
    const reason = toWire(error).message
    throw new ShoalError(
      'LOCAL_FILE',
      { path, reason },
      `cannot change ${path} (${reason}); JUPYTER_DATA_DIR or --sys-prefix names another place`,
    )
  }
}
