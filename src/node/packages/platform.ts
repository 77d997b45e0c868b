import { readFileSync } from 'node:fs'
import type { Addon, InstalledPackage } from './manifest.ts'

/** Where native code runs, in the terms of package.json. */
export interface Platform {
  os: string
  cpu: string
  /** Linux only. */
  libc?: string
  abi: string
}

let own: Platform | undefined

export function thisPlatform(): Platform {
  const { platform: os, arch: cpu, versions } = process
  return (own ??= { os, cpu, abi: versions.modules, ...(os === 'linux' && { libc: loadedLibc() }) })
}

function loadedLibc(): string {
  try {
    return readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-') ? 'musl' : 'glibc'
  } catch {
    return 'glibc'
  }
}

/** As npm checks the fields `os`, `cpu` and `libc`. */
export function declaresPlatform({ os, cpu, libc }: InstalledPackage, platform: Platform): boolean {
  return allows(os, platform.os) && allows(cpu, platform.cpu) && allows(libc, platform.libc ?? '')
}

function allows(list: readonly string[], value: string): boolean {
  if (list.includes(`!${value}`)) return false
  return list.includes(value) || list.includes('any') || list.every(item => item.startsWith('!'))
}

export function addonFits(addon: Addon, platform: Platform): boolean {
  return (['os', 'cpu', 'libc', 'abi'] as const).every(key => (addon[key] ?? platform[key]) === platform[key])
}

export function platformText({ os, cpu, libc, abi }: Addon): string {
  const name = [os, cpu, libc].filter(part => part !== undefined).join('-')
  return abi === undefined ? name : `${name} with Node ABI ${abi}`
}

const ELF_CPUS: Record<number, string> = {
  3: 'ia32',
  21: 'ppc64',
  22: 's390x',
  40: 'arm',
  62: 'x64',
  183: 'arm64',
  243: 'riscv64',
  258: 'loong64',
}
const MACH_CPUS: Record<number, string> = { 0x01_00_00_07: 'x64', 0x01_00_00_0c: 'arm64' }
const PE_CPUS: Record<number, string> = { 0x1_4c: 'ia32', 0x86_64: 'x64', 0xaa_64: 'arm64' }
const ELF_FREEBSD = 9
const HEADER_BYTES = 64

/** Reads what a `.node` file needs from its header and its symbols; undefined when it is not a shared library. */
export function addonOf(content: Buffer): Addon | undefined {
  const addon = binaryOf(content)
  if (addon === undefined || content.includes('napi_')) return addon
  const at = content.indexOf('node_register_module_v')
  const named = at < 0 ? undefined : /\d+/.exec(content.toString('latin1', at, at + 32))?.[0]
  return { ...addon, abi: named ?? thisPlatform().abi }
}

/** Like `addonOf`, for an executable, which does not depend on Node's ABI. */
export function binaryOf(content: Buffer): Addon | undefined {
  if (content.length < HEADER_BYTES) return undefined
  const magic = content.toString('hex', 0, 4)
  if (magic === '7f454c46') {
    const cpu = ELF_CPUS[content[5] === 1 ? content.readUInt16LE(18) : content.readUInt16BE(18)] ?? 'unknown'
    if (content[7] === ELF_FREEBSD) return { os: 'freebsd', cpu }
    const libc = content.includes('libc.so.6') ? 'glibc' : content.includes('libc.musl') ? 'musl' : undefined
    return { os: 'linux', cpu, ...(libc !== undefined && { libc }) }
  }
  if (magic === 'cffaedfe') return { os: 'darwin', cpu: MACH_CPUS[content.readUInt32LE(4)] ?? 'unknown' }
  // A universal binary.
  if (magic === 'cafebabe') return { os: 'darwin' }
  const machineAt = content.readUInt32LE(60) + 4
  if (!magic.startsWith('4d5a') || machineAt + 2 > content.length) return undefined
  return { os: 'win32', cpu: PE_CPUS[content.readUInt16LE(machineAt)] ?? 'unknown' }
}
