// SPDX-License-Identifier: Apache-2.0
// Templates make DOM nodes, never markup, so a value in one is always text.
import htm from "htm";
import { h } from "preact";

export const html = htm.bind(h);
