import { readFileSync, statSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";

import { ProgramError } from "./errors.js";

export const PLATFORM = `${process.platform}-${process.arch}`;

export const REMEDY =
  `Install the tribunal-kafka package for this platform (${PLATFORM}), or build the program with ` +
  "`cargo build --release` and set TRIBUNAL_PROGRAM to its path. " +
  "TRIBUNAL_PROGRAM and the `program` option override the program in the package.";

/** The fields that the `build` script adds to package.json. */
interface Manifest {
  bin?: { tribunal: string };
  os?: [string];
  cpu?: [string];
}

/**
 * Returns the path of `program`, or else of `TRIBUNAL_PROGRAM`, or else of the program in this package.
 *
 * @throws ProgramError if the selected program does not exist, or if the package is for another platform.
 */
export function findProgram(program?: string): string {
  const selected = program || process.env.TRIBUNAL_PROGRAM;
  if (!selected) return packagedProgram();
  const directories = /[/\\]/.test(selected) ? [] : (process.env.PATH ?? "").split(delimiter);
  const found = [".", ...directories].map((directory) => resolve(directory, selected)).find(isFile);
  if (found !== undefined) return found;
  const origin = program ? "the `program` option" : "TRIBUNAL_PROGRAM";
  throw new ProgramError(`${origin} names ${selected}, but there is no such file. ${REMEDY}`);
}

function packagedProgram(): string {
  const root = join(__dirname, "..");
  const { bin, os, cpu } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Manifest;
  // npm rejects a package for another platform, but node_modules is often copied into a container.
  if (os && cpu && `${os[0]}-${cpu[0]}` !== PLATFORM) {
    throw new ProgramError(`this copy of tribunal-kafka contains the program for ${os[0]}-${cpu[0]}. ${REMEDY}`);
  }
  if (bin && isFile(join(root, bin.tribunal))) return join(root, bin.tribunal);
  throw new ProgramError(`the tribunal program is missing from this installation of tribunal-kafka. ${REMEDY}`);
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
