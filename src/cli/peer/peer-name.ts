import { ShoalError } from '../../base/errors.ts'

/** Names of peers are used as file names. */
const NAME_PATTERN = /^[A-Za-z0-9][\w.-]{0,63}$/

/** @throws CONFIG_INVALID */
export function checkPeerName(name: string): void {
  if (NAME_PATTERN.test(name)) return
  const reason = 'it must be of letters, digits, dots, dashes and underscores, at most 64'
  throw new ShoalError(
    'CONFIG_INVALID',
    { option: '--name', reason },
    `--name ${JSON.stringify(name)}: ${reason}`,
  )
}

/** The host name without its domain, with a number where another peer has that name. */
export function nameFromHost(host: string, taken: readonly string[]): string {
  const [base = 'peer'] = /[A-Za-z0-9][\w-]{0,55}/.exec(host) ?? []
  return freeName(base, taken)
}

/** `base`, or the first of `base-2`, `base-3`, … that is not taken. */
export function freeName(base: string, taken: readonly string[]): string {
  let name = base
  for (let number = 2; taken.includes(name); number++) name = `${base}-${number}`
  return name
}
