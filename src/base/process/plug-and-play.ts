/**
 * Yarn's Plug'n'Play keeps packages in zip files and resolves them by a table of its own, so they reach the peers without their
 * subfolders and dependencies. That is enough for some packages, so nothing is refused in advance.
 */

export const PLUG_AND_PLAY_ADVICE =
  "Shoal cannot find or send all files of packages under Yarn's Plug'n'Play: " +
  'put `nodeLinker: node-modules` into .yarnrc.yml, and run `yarn install`'

export function isPlugAndPlay(): boolean {
  return process.versions['pnp'] !== undefined
}

/** Adds the likely cause to the message of a failure that involves packages. */
export function withPlugAndPlayAdvice(message: string): string {
  return isPlugAndPlay() ? `${message}\n${PLUG_AND_PLAY_ADVICE}` : message
}
