/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/handover.h"

#include "broker/io/net/secure.h"

#include <unistd.h>

void handover_close(struct handover *h)
{
    close(h->fd);
    output_release(&h->out);
    secure_free(h->out.secure);
    writer_release(&h->received);
}
