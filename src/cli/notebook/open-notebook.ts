import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { isDeepStrictEqual, promisify } from 'node:util'
import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import { MeshDirectory } from '../../node/control.ts'
import { runningPeers } from '../peer/local-peers.ts'
import { up } from '../mesh/up/mesh-up.ts'
import type { Settings } from '../settings.ts'
import { note } from '../terminal/terminal.ts'
import { KERNEL_SPEC, kernelEnvironment, specDirectory, writeSpec } from './kernel-spec.ts'

export interface NotebookOptions {
  lecture?: boolean
  browser: boolean
  port?: number
  integers?: string
}

type CommandLine = readonly [program: string, ...words: string[]]

/** `pip install --user` often puts `jupyter` into a folder that is not on the PATH. */
const JUPYTER_LABS: readonly CommandLine[] = [
  ['jupyter', 'lab'],
  ['python3', '-m', 'jupyterlab'],
  ['python', '-m', 'jupyterlab'],
]
const PROBE_MS = 60_000
const LECTURE = new URL('../../../examples/lecture', import.meta.url)
/** The lecture kills peers, so it has a mesh of its own, in its folder. */
const LECTURE_MESH = { dir: 'lecture', peers: 5, workers: 1 }

const installedSpec = z.object({
  argv: z.array(z.string()),
  env: z.record(z.string(), z.string()).default({}),
})

/** `shoal notebook`: a mesh, the kernel and JupyterLab. Nothing is started or written where JupyterLab is missing. */
export async function openNotebook(
  file: string | undefined,
  options: NotebookOptions,
  settings: Settings,
): Promise<void> {
  const lab = await findJupyterLab()
  const path = options.lecture === true ? await copyLecture() : file
  if (path !== undefined) await prepareFile(path)
  await renewKernel()
  const words: CommandLine = [...lab, ...labArguments(path, options)]
  const env = { ...process.env, ...kernelEnvironment(settings, options.integers) }
  if (options.lecture === true) {
    await up(LECTURE_MESH, settings)
    await runLab(words, { ...env, SHOAL_PEER: undefined, SHOAL_KEY: undefined })
    note(`\`shoal down --dir ${LECTURE_MESH.dir}\` stops the peers of the lecture.`)
  } else if (env['SHOAL_PEER'] === undefined && (await MeshDirectory.find()?.joined()) === undefined) {
    if (!(await meshRuns())) await up({}, settings)
    await runLab(words, env)
    if (await meshRuns()) note('The mesh still runs: `shoal down` stops it.')
  } else await runLab(words, env)
}

/** Does not overwrite an earlier copy, which may have edits. @returns the first notebook */
async function copyLecture(): Promise<string> {
  // In a checkout, a `.shoal` directory may exist beside the originals.
  await cp(LECTURE, LECTURE_MESH.dir, {
    recursive: true,
    force: false,
    filter: path => !basename(path).startsWith('.'),
  })
  return join(LECTURE_MESH.dir, '1-lists.ipynb')
}

async function findJupyterLab(): Promise<CommandLine> {
  for (const [program, ...words] of JUPYTER_LABS) {
    try {
      await promisify(execFile)(program, [...words, '--version'], { timeout: PROBE_MS })
      return [program, ...words]
    } catch {
      // Try the next command.
    }
  }
  const reason = 'JupyterLab is not installed'
  throw new ShoalError(
    'COMMAND_FAILED',
    { command: 'jupyter lab', reason },
    `${reason}. Install it with: python3 -m pip install jupyterlab`,
  )
}

/** Creates the notebook if it does not exist. @throws LOCAL_FILE */
async function prepareFile(path: string): Promise<void> {
  const refusal = (reason: string): ShoalError =>
    new ShoalError('LOCAL_FILE', { path, reason }, `${path}: ${reason}`)
  // A kernel looks for its mesh from the notebook's folder upwards.
  if (/^\.\.(?:[/\\]|$)/.test(relative('.', path)))
    throw refusal('it lies outside this folder; run `shoal notebook` where it is')
  if (existsSync(path)) return
  if (!path.endsWith('.ipynb'))
    throw refusal('there is no such file, and the name of a new notebook ends in .ipynb')
  if (!existsSync(dirname(path))) throw refusal(`there is no folder ${dirname(path)}`)
  const { display_name, language } = KERNEL_SPEC
  const first = {
    cell_type: 'code',
    id: 'first',
    metadata: {},
    execution_count: null,
    outputs: [],
    source: 'await mesh.range(100).sum()',
  }
  const notebook = {
    cells: [first],
    metadata: { kernelspec: { name: 'shoal', display_name, language } },
    nbformat: 4,
    nbformat_minor: 5,
  }
  await writeFile(path, JSON.stringify(notebook, undefined, 1), { flag: 'wx' })
}

/** Installs the kernel when it is missing, or belongs to another Node or Shoal. Its variables stay. */
async function renewKernel(): Promise<void> {
  const directory = specDirectory()
  const spec = await readFile(join(directory, 'kernel.json'), 'utf8')
    .then(text => installedSpec.parse(JSON.parse(text)))
    .catch(() => undefined)
  const peer = spec?.env['SHOAL_PEER']
  if (peer !== undefined)
    note(`the kernel was installed for the mesh of ${peer}; \`shoal jupyter install\` undoes that`)
  if (isDeepStrictEqual(spec?.argv, KERNEL_SPEC.argv)) return
  await writeSpec(directory, spec?.env)
  note(`installed the kernel in ${directory}`)
}

async function meshRuns(): Promise<boolean> {
  const directory = MeshDirectory.find()
  return directory !== undefined && (await runningPeers(directory)).length > 0
}

/** Access to the server allows running code on every peer, so it listens only on loopback. */
function labArguments(path: string | undefined, { browser, port }: NotebookOptions): string[] {
  return [
    '--ip=127.0.0.1',
    '--MappingKernelManager.default_kernel_name=shoal',
    ...(browser ? [] : ['--no-browser']),
    ...(port === undefined ? [] : [`--port=${port}`]),
    // In a container there is often no other user, and the peers run as this one already.
    ...(process.getuid?.() === 0 ? ['--allow-root'] : []),
    ...(path === undefined ? [] : [resolve(path)]),
  ]
}

/** Its exit code becomes ours. */
async function runLab([program, ...words]: CommandLine, env: NodeJS.ProcessEnv): Promise<void> {
  const lab = spawn(program, words, { env, stdio: 'inherit' })
  // A terminal sends Ctrl-C to Jupyter, too, which asks whether to end.
  process.on('SIGINT', () => process.stdin.isTTY || lab.kill('SIGTERM'))
  process.on('SIGTERM', () => lab.kill('SIGTERM'))
  await once(lab, 'exit')
  process.exitCode = lab.exitCode ?? 1
}
