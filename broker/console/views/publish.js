// SPDX-License-Identifier: Apache-2.0
import { path, send } from "../lib/api.js";
import { parseJson } from "../lib/record_text.js";
import { command, quote } from "../lib/shell.js";
import { Dialog } from "../ui/dialog.js";
import { Checkbox, Field, useForm } from "../ui/form.js";
import { html } from "../ui/html.js";

/**
 * @param {string} topic
 * @param {{key: string | null, value: string | null, headers: {name: string, value: string}[]}} record
 * @param {string} partition
 */
function publishCommand(topic, record, partition) {
  const isLine = record.value !== null && record.headers.length === 0 && !/\p{C}/u.test(record.value);
  const input = isLine ? record.value ?? "" : JSON.stringify(record);
  const produce = command("produce", [topic], [isLine ? ["-k", record.key ?? ""] : ["-i", "json"], ["-p", partition]]);
  return `printf '%s\\n' ${quote(input)} | ${produce}`;
}

/** @param {{topic: TopicStats}} props */
export function PublishDialog({ topic }) {
  const [form, bind] = useForm({ key: "", value: "", headers: "", partition: "", tombstone: "" });
  const headers = form.headers.split("\n").filter((line) => line.trim()).map((line) => {
    const [name, ...rest] = line.split(":");
    return { name: name.trim(), value: rest.join(":").trim() };
  });
  const record = { key: form.key || null, value: form.tombstone ? null : form.value, headers };
  const isBrokenJson = /^\s*[{[]/.test(form.value) && parseJson(form.value) === undefined;

  async function run() {
    const body = [{ ...record, partition: form.partition ? Number(form.partition) : undefined }];
    const { offsets } = await send("POST", path`topics/${topic.name}/records`, body, "application/vnd.leat.records+json");
    return `Published to partition ${offsets[0].partition} at offset ${offsets[0].offset}`;
  }

  return html`<${Dialog} title="Publish to ${topic.name}" submit="Publish" run=${run}
    command=${publishCommand(topic.name, record, form.partition)}>
    <div class="fields">
      <${Field} label="Key" placeholder="none" ...${bind("key")} />
      <${Field} label="Partition" type="number" min="0" max=${topic.partitions - 1} placeholder="by key"
        ...${bind("partition")} />
    </div>
    <${Field} label="Value" rows=${6} disabled=${form.tombstone !== ""} ...${bind("value")}
      help=${isBrokenJson && "This is not valid JSON. It is published as it is."} />
    <${Checkbox} label="Tombstone (no value)" ...${bind("tombstone")} />
    <${Field} label="Headers" rows=${2} placeholder="name: value" ...${bind("headers")} />
  <//>`;
}
