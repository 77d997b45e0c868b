import { ShoalError } from '../errors.ts'

/**
 * Checks that an installed package still has the private members that Shoal uses. Without them it would go on
 * working, but wrongly or slowly.
 * @throws PACKAGE_MISSING
 */
export function checkPrivateMembers(name: string, holder: object, members: readonly string[]): void {
  const missing = members.find(member => !(member in holder))
  if (missing === undefined) return
  const text = `the installed ${name} lacks \`${missing}\`, which Shoal uses: install Shoal again, without overrides of that package`
  throw new ShoalError('PACKAGE_MISSING', { package: name, peer: '' }, text)
}

const warned = new Set<string>()

/** Warns once that this Node lacks a private interface, without which Shoal is still correct. */
export function warnOfMissingInterface(name: string, consequence: string): void {
  if (warned.has(name)) return
  warned.add(name)
  process.emitWarning(`Node ${process.versions.node} lacks ${name}, so ${consequence}`, 'ShoalWarning')
}
