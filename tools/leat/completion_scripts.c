/* SPDX-License-Identifier: Apache-2.0
 *
 * leat completion: the scripts hand the command line to `leat __complete` (complete.c),
 * and never evaluate the line or the answer. */
#include "tools/leat/commands.h"
#include "tools/leat/output/output.h"

#include <string.h>

static const char bash_script[] =
    "# bash completion for leat; load with: source <(leat completion bash)\n"
    "_leat() {\n"
    "    local tool=${1/#\\~\\//$HOME/} answer\n"
    "    type -P -- \"$tool\" >/dev/null || tool=leat\n"
    "    mapfile -d '' -t answer < <(command \"$tool\" __complete bash -- \\\n"
    "        \"${COMP_LINE:0:COMP_POINT}\" \"${COMP_LINE:COMP_POINT}\" \"$2\" "
    "2>/dev/null)\n"
    "    [[ ${answer[0]-} == files ]] && compopt -o default\n"
    "    COMPREPLY=(\"${answer[@]:1}\")\n"
    "}\n"
    "complete -F _leat leat\n";

static const char zsh_script[] =
    "#compdef leat\n"
    "# zsh completion for leat; load after compinit with: source <(leat completion zsh)\n"
    "_leat() {\n"
    "    local tool=${${(Q)words[1]}/#\\~\\//$HOME/}\n"
    "    local -a answer\n"
    "    whence -p -- \"$tool\" >/dev/null || tool=leat\n"
    "    answer=(${(0)\"$(command \"$tool\" __complete zsh -- $((CURRENT - 2)) \\\n"
    "        \"${(@Q)words[2,CURRENT-1]}\" \"${(Q)PREFIX}\" "
    "\"${(@Q)words[CURRENT+1,-1]}\" \\\n"
    "        2>/dev/null)\"})\n"
    "    if [[ $answer[1] == files ]]; then\n"
    "        compset -P '--[a-z-]##='\n"
    "        _files\n"
    "    else\n"
    "        compadd -- \"${(@)answer[2,-1]}\"\n"
    "    fi\n"
    "}\n"
    "if [[ $funcstack[1] == _leat ]]; then\n"
    "    _leat \"$@\"\n"
    "else\n"
    "    compdef _leat leat\n"
    "fi\n";

/* Fish does not show a completion the words after the cursor. */
static const char fish_script[] =
    "# fish completion for leat; load with: leat completion fish | source\n"
    "function __leat_candidates\n"
    "    printf %s (commandline -pc | string collect) | read -zlat before\n"
    "    set -l token (commandline -tc | string collect)\n"
    "    set -l typed ''\n"
    "    if test -n \"$token\"\n"
    "        set typed $before[-1]\n"
    "        set -e before[-1]\n"
    "    end\n"
    "    set -l tool (string replace -r '^~/' $HOME/ -- $before[1])\n"
    "    command -q -- $tool; or set tool leat\n"
    "    set -e before[1]\n"
    "    set -l answer (command $tool __complete fish -- (count $before) \\\n"
    "        $before \"$typed\" 2>/dev/null | string split0)\n"
    "    if test \"$answer[1]\" = files\n"
    "        __fish_complete_path \"$typed\"\n"
    "    else\n"
    "        string join \\n -- $answer[2..]\n"
    "    end\n"
    "end\n"
    "complete -c leat -f -a '(__leat_candidates)'\n";

int run_completion(struct invocation *i)
{
    const char *shell = i->arguments[0];
    const char *script = strcmp(shell, "bash") == 0   ? bash_script
                         : strcmp(shell, "zsh") == 0  ? zsh_script
                         : strcmp(shell, "fish") == 0 ? fish_script
                                                      : NULL;

    if (script == NULL)
        return fail(i->output, EXIT_USAGE, "shell '%s': choose bash, zsh or fish", shell);
    fputs(script, stdout);
    return EXIT_DONE;
}
