import { execFile, spawn, type ChildProcess, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { parse, parseAllDocuments } from 'yaml'
import { commandEnvironment, PROGRAM } from '../cli/cli-process.ts'
import type { PrivateLan } from './private-lan.ts'

/** Runs the containers of `examples/service` without a container engine: each is a process on a host of a private LAN. */

export interface ContainerSpec {
  /** The name by which the others resolve it. */
  dnsName: string
  env: Record<string, string>
  volume: string
  secret: string
  /** Its published ports, as `address:port:container port`. */
  ports?: string[]
  /** Where its readiness probe runs, and the probe's command. */
  probe(address: string): { isInside: boolean; command: string[] }
}

const FORWARDER = join(import.meta.dirname, 'port-forwarder-main.ts')

const example = (name: string) =>
  readFileSync(new URL(`../../../examples/service/${name}`, import.meta.url), 'utf8')
const instructions = (name: string) =>
  Array.from(example('Containerfile').matchAll(new RegExp(`^${name} (.*)`, 'gm')), ([, rest]) => rest!)
const IMAGE_ENV = Object.fromEntries(
  instructions('ENV').flatMap(line => line.split(' ').map(pair => pair.split('='))),
)
const IMAGE_COMMAND = [...instructions('ENTRYPOINT'), ...instructions('CMD')].flatMap(list =>
  JSON.parse(list),
)

export function composeServices(): ContainerSpec[] {
  const { services } = parse(example('compose.yaml'), { merge: true })
  return Object.keys(services).map(dnsName => {
    const { environment, volumes, secrets, ports, healthcheck } = services[dnsName]
    return {
      dnsName,
      env: environment,
      volume: volumes[0].split(':')[1],
      secret: `/run/secrets/${secrets[0]}`,
      ports,
      probe: () => ({ isInside: true, command: healthcheck.test.slice(1) }),
    }
  })
}

/** The pods of a manifest's StatefulSet, or one pod of its Deployment. */
export function kubernetesPods(manifest = 'kubernetes.yaml'): ContainerSpec[] {
  const { metadata, spec } = parseAllDocuments(example(manifest))
    .map(each => each.toJS())
    .find(({ kind }) => kind === 'StatefulSet' || kind === 'Deployment')
  const [{ env: variables, volumeMounts, ports, readinessProbe }] = spec.template.spec.containers
  const mountOf = (volume: string) => volumeMounts.find(({ name }) => name === volume).mountPath
  const { path, port } = readinessProbe.httpGet
  const { containerPort } = ports.find(({ name }) => name === port)
  return Array.from({ length: spec.replicas ?? 1 }, (_, index) => {
    const pod = `${metadata.name}-${index}`
    const fields = { 'metadata.name': pod, 'spec.nodeName': `node-${index}` }
    const env = {}
    for (const { name, value, valueFrom } of variables)
      env[name] =
        value?.replaceAll(/\$\((\w+)\)/g, (_all, earlier) => env[earlier]) ??
        fields[valueFrom.fieldRef.fieldPath]
    return {
      dnsName: `${pod}.${spec.serviceName ?? 'pod'}`,
      env,
      volume: mountOf('data'),
      secret: `${mountOf('key')}/mesh.key`,
      probe: address => ({
        isInside: false,
        command: [
          'node',
          '-e',
          `fetch('http://${address}:${containerPort}${path}').then(r => process.exit(r.ok ? 0 : 1))`,
        ],
      }),
    }
  })
}

/** A container's name resolves only while it runs, and each start gives it a new address. */
export class Containers implements AsyncDisposable {
  readonly logs: string[] = []
  readonly #lan: PrivateLan
  readonly #folder: string
  readonly #specs: ContainerSpec[]
  readonly #running = new Map<number, { address: string; child: ChildProcess; ended: Promise<unknown[]> }>()
  readonly #onHost: ChildProcess[] = []
  #starts = 0

  constructor(lan: PrivateLan, folder: string, specs: ContainerSpec[]) {
    this.#lan = lan
    this.#folder = folder
    this.#specs = specs
    writeFileSync(join(folder, 'nsswitch.conf'), 'hosts: files\n')
    this.#writeHosts()
  }

  start(index: number, key: string): void {
    const { volume, secret } = this.#specs[index]!
    for (const path of [volume, dirname(secret)]) mkdirSync(this.#pathOf(index, path), { recursive: true })
    writeFileSync(this.#pathOf(index, secret), key)
    const address = `10.88.0.${++this.#starts}`
    this.#lan.setAddress(index + 1, address)
    const child = spawn(...this.#inside(index, IMAGE_COMMAND))
    this.logs[index] = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (this.logs[index] += chunk))
    this.#running.set(index, { address, child, ended: once(child, 'close') })
    this.#writeHosts()
  }

  /** @returns its exit code */
  async stop(index: number, signal: NodeJS.Signals = 'SIGTERM'): Promise<unknown> {
    const { child, ended } = this.#running.get(index)!
    child.kill(signal)
    const [code] = await ended
    this.#running.delete(index)
    this.#writeHosts()
    return code
  }

  removeVolume(index: number): void {
    rmSync(this.#pathOf(index, this.#specs[index]!.volume), { recursive: true })
  }

  /** @returns its stdout */
  async exec(index: number, ...command: string[]): Promise<string> {
    const [program, words, options] = this.#inside(index, command)
    return (await promisify(execFile)(program, words, { ...options, timeout: 90_000 })).stdout
  }

  /** @throws unless the container is ready */
  async probe(index: number): Promise<void> {
    const { isInside, command } = this.#specs[index]!.probe(this.#running.get(index)!.address)
    await this.exec(isInside ? index : (index + 1) % this.#specs.length, ...command)
  }

  /** Makes the LAN's host after the containers their host: it forwards the published ports, and cannot resolve their names. */
  async publishPorts(): Promise<void> {
    this.#lan.setAddress(this.#specs.length + 1, '10.88.0.254')
    const rules = this.#specs.flatMap(({ dnsName, ports = [] }) => ports.map(port => `${dnsName}:${port}`))
    const forwarder = this.nodeOnHost([FORWARDER, join(this.#folder, 'hosts'), ...rules])
    await once(forwarder.stdout, 'data', { signal: AbortSignal.timeout(60_000) })
  }

  nodeOnHost(args: string[], env: Record<string, string> = {}): ChildProcessWithoutNullStreams {
    const [program, ...words] = [...this.#lan.on(this.#specs.length + 1), process.execPath, ...args]
    const child = spawn(program!, words, { cwd: this.#folder, env: commandEnvironment(env) })
    this.#onHost.push(child)
    return child
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#onHost) child.kill('SIGKILL')
    for (const index of this.#running.keys()) await this.stop(index, 'SIGKILL')
  }

  #inside(index: number, [name, ...args]: string[]) {
    const { env, volume } = this.#specs[index]!
    const variables = Object.entries<string>({ ...IMAGE_ENV, ...env }).map(([key, value]) => [
      key,
      value.startsWith('/') ? this.#pathOf(index, value) : value,
    ])
    const script =
      'for file in hosts nsswitch.conf; do mount --bind "$0/$file" "/etc/$file" || exit; done; exec "$@"'
    const command = [process.execPath, ...(name === 'shoal' ? [PROGRAM] : []), ...args]
    const [program, ...words] = [
      ...this.#lan.on(index + 1),
      'unshare',
      '-m',
      'sh',
      '-c',
      script,
      this.#folder,
      ...command,
    ]
    return [
      program!,
      words,
      { cwd: this.#pathOf(index, volume), env: commandEnvironment(Object.fromEntries(variables)) },
    ] as const
  }

  #pathOf(index: number, path: string): string {
    return join(this.#folder, String(index), path)
  }

  #writeHosts(): void {
    const lines = Array.from(
      this.#running,
      ([index, { address }]) => `${address} ${this.#specs[index]!.dnsName}\n`,
    )
    writeFileSync(join(this.#folder, 'hosts'), lines.join(''))
  }
}
