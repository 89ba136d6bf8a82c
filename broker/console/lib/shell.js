// SPDX-License-Identifier: Apache-2.0
// The `leat` command for a change, quoted so that it can be pasted into bash or zsh.

const INVISIBLE = /[\p{C}\p{Zl}\p{Zp}]/u;

/** @param {string} character */
function escapeCharacter(character) {
  if (character === "'" || character === "\\") return `\\${character}`;
  if (!INVISIBLE.test(character) && character !== "!") return character;
  return Array.from(new TextEncoder().encode(character), (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}

/** @param {string} word */
export function quote(word) {
  if (/^[\w@+:,./-][\w@+:,./=-]*$/.test(word)) return word;
  return INVISIBLE.test(word) ? `$'${Array.from(word, escapeCharacter).join("")}'` : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * @param {string} name as in "topic create"
 * @param {string[]} operands
 * @param {[string, string | boolean][]} flags those whose value is empty or false are left out
 */
export function command(name, operands = [], flags = []) {
  const options = flags.flatMap(([flag, value]) => value === true ? [flag] : value ? [flag, value] : []);
  const words = operands.some((word) => word.startsWith("-")) ? [...options, "--", ...operands] : [...operands, ...options];
  return ["leat", name, ...words.map(quote)].join(" ");
}
